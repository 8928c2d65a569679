package rafttransport

import "fmt"

// Services of node-to-node calls. Nodes of other versions know them by their numbers: a number is
// never changed, nor used for anything else. The format of a service is described where it is
// served.
const (
	ServicePropose      = 1  // a command for the leader of shard 0: controller/propose.go
	ServiceReadIndex    = 2  // up to where a replica has to apply for a linearizable read: shard/readindex.go
	ServiceKafka        = 3  // a forwarded Kafka request: node/node.go
	ServiceLeaderLost   = 4  // whether a replica has lost its leader: shard/succession.go
	ServiceReplicaState = 5  // what a replica has of a shard: shard/join.go
	ServiceLevel        = 6  // the highest level that a node supports: controller/level.go
	ServiceEndTopics    = 8  // topics that a shard's leader ends: shard/ended.go
	ServiceKafkaNamed   = 9  // ServiceKafka with the name of the client's listener: node/node.go
	ServiceOverview     = 10 // a node's part of the cluster's page: node/http_cluster.go
	ServiceKafkaFrom    = 12 // ServiceKafka with who has sent the request: node/forward.go
	ServiceFull         = 11 // a replica whose disk is full tells its leader: shard/room.go
	ServiceApplied      = 13 // whether a replica has applied an entry: shard/tombstones.go
	ServiceRun          = 14 // records that are damaged where they are asked for: shard/mend.go
	ServiceEntry        = 15 // an entry that is damaged where it is asked for: shard/mendentry.go
	ServiceTransactions = 20 // coordinators of transactions and leaders of shards: api/transactions.go
)

// Handle registers the handler of a service. It panics when the service has one: two would answer
// calls meant for each other.
func (m *Mux) Handle(service byte, h Handler) {
	if !m.handlers[service].CompareAndSwap(nil, &h) {
		panic(fmt.Sprintf("service %d is handled twice", service))
	}
}

// Replace gives a service another handler, as tests do to play another version, or a node that
// hangs. nil removes it.
func (m *Mux) Replace(service byte, h Handler) {
	if h == nil {
		m.handlers[service].Store(nil)
		return
	}
	m.handlers[service].Store(&h)
}
