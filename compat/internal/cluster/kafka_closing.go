package cluster

import (
	"fmt"
	"strings"
)

// A listener of Kafka's speaks one protocol. So nodes get others for brokers and controllers beside those that they have, use them when
// all nodes listen there, and then lose the old ones. That takes a round of restarts for each stage.

// Names of the listeners that a node is given on its way. Those that it has from the start are CLIENT, REPLICATION and CONTROLLER.
const (
	secureClients = "SECURE"
	securePeers   = "PEERS"
	secureQuorum  = "QUORUM"
)

// closing implements Securable.
func (k Kafka) closing(s *Security, n NodePlan, doors map[int]door, stage Stage) map[string]string {
	env := map[string]string{}
	for _, line := range s.kafka(n) {
		name, value, _ := strings.Cut(line, "=")
		env[strings.Replace(name, "listener.name.client.", "listener.name."+strings.ToLower(secureClients)+".", 1)] = value
	}
	env["listener.security.protocol.map"] = "CLIENT:PLAINTEXT,REPLICATION:PLAINTEXT,CONTROLLER:PLAINTEXT," +
		secureClients + ":SASL_SSL," + securePeers + ":SSL," + secureQuorum + ":SSL"
	env["listeners"], env["advertised.listeners"] = kafkaDoors(n, doors[n.ID], stage)
	if stage == PeersMayTLS { // the old ones are still in use, and nobody is asked who he is
		env["controller.listener.names"] = "CONTROLLER," + secureQuorum
		delete(env, "authorizer.class.name")
		delete(env, "super.users")
		return env
	}
	env["controller.listener.names"] = secureQuorum
	if stage == BothDoors {
		env["controller.listener.names"] += ",CONTROLLER"
		env["super.users"] += ";User:ANONYMOUS" // nodes that are not there yet, and clients
	}
	var voters []string
	for _, id := range n.members() {
		voters = append(voters, fmt.Sprintf("%d@%s", id, doors[id].raft))
	}
	env["inter.broker.listener.name"], env["controller.quorum.voters"] = securePeers, strings.Join(voters, ",")
	return env
}

// kafkaDoors are a node's listeners at a stage, and what it tells others of them.
func kafkaDoors(n NodePlan, own door, stage Stage) (listens, told string) {
	doors := securePeers + "://" + own.peers + "," + secureQuorum + "://" + own.raft
	if stage != PeersMayTLS {
		doors += "," + secureClients + "://" + own.kafka
	}
	if stage == Closed {
		return doors, doors
	}
	controller := n.Raft
	if byName(n) {
		controller = named(n.ID, n.Raft)
	}
	return "CLIENT://" + n.Kafka + peersListeners(n.Local, n.Raft) + "," + doors,
		"CLIENT://" + n.AdvertisedKafka + peersListeners(n.AdvertisedLocal, controller) + "," + doors
}

// open implements Securable: whoever reached the others' listeners was taken for a node.
func (Kafka) open(n NodePlan) []string { return []string{n.Kafka, n.Local, n.Raft} }
