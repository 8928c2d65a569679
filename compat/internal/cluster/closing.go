package cluster

import (
	"context"
	"fmt"
	"strings"

	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/secure"
)

// Closing is the way of a cluster that is open to everybody to one where clients log in. Nodes go along it one by one.
type Closing struct {
	c     *Cluster
	by    *Security
	doors map[int]door
}

// door is where a node listens beside the addresses of its plan, and in the end only there.
type door struct {
	kafka, local string // for clients
	peers, raft  string // for other nodes, of a target that does not take TLS where it takes none as well
}

// Stage is how far a node is on that way.
type Stage int

// The stages, in their order.
const (
	PeersMayTLS Stage = iota + 1 // nodes speak TLS with those that do
	BothDoors                    // nodes speak only TLS; clients may log in at another listener; nobody is refused
	Closed                       // who does not log in is refused
)

// Closing makes certificates for nodes that have none, and returns how the suite logs in as the admin.
func (c *Cluster) Closing(ca *secure.CA, admin *secure.User) (*Closing, raw.Access, error) {
	t, can := c.target.(Securable)
	if !can || c.runtime != "process" || c.Features().Certificates {
		return nil, raw.Access{}, fmt.Errorf("close a cluster that is open: use RUNTIME=process without SECURITY: %w", ErrCannot)
	}
	secured, in, err := Secure(t, ca, admin)
	if err != nil {
		return nil, in, err
	}
	x := &Closing{c: c, by: secured.(Securable).security(), doors: map[int]door{}}
	const each = 4
	ports, err := FreePorts(each * len(c.Members()))
	if err != nil {
		return nil, in, err
	}
	for i, n := range c.Members() {
		at := func(which int) string { return fmt.Sprintf("127.0.0.1:%d", ports[each*i+which]) }
		x.doors[n] = door{kafka: at(0), local: at(1), peers: at(2), raft: at(3)}
	}
	return x, in, nil
}

// Go restarts a node at a stage, and waits until the cluster is settled.
func (x *Closing) Go(ctx context.Context, node int, to Stage) error {
	return x.c.ReconfigureNode(ctx, node, x.c.target.(Securable).closing(x.by, x.c.plan.nodes[node], x.doors, to))
}

// Move has the suite, and clients that are opened from here on, use the listeners where clients log in, until Restore.
func (x *Closing) Move() { x.c.move(x.doors) }

func (c *Cluster) move(doors map[int]door) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doors = doors
}

func (c *Cluster) moved() map[int]door {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.doors
}

func (l Lockstep) closing(s *Security, n NodePlan, doors map[int]door, stage Stage) map[string]string {
	env := map[string]string{}
	for _, setting := range s.lockstep(n) {
		name, value, _ := strings.Cut(setting, "=")
		env[name] = value
	}
	delete(env, "LOCKSTEP_LISTENER_SECURITY_PROTOCOL_MAP")
	if stage == PeersMayTLS {
		delete(env, "LOCKSTEP_FIRST_USER_FILE")
		env["LOCKSTEP_PEER_TLS"] = "allow"
		return env
	}
	const named = "SASL_SSL://"
	door := doors[n.ID]
	lists := map[string][]string{
		"LOCKSTEP_LISTENERS": {n.Kafka, named + door.kafka}, "LOCKSTEP_ADVERTISED_LISTENERS": {n.AdvertisedKafka, named + door.kafka},
		"LOCKSTEP_LOCAL_LISTENERS": {n.Local, named + door.local}, "LOCKSTEP_ADVERTISED_LOCAL_LISTENERS": {n.AdvertisedLocal, named + door.local},
	}
	env["LOCKSTEP_AUTHORIZER"] = "log"
	for name, list := range lists {
		if stage == Closed {
			list = list[1:]
		}
		env[name] = strings.Join(list, ",")
	}
	if stage == Closed {
		env["LOCKSTEP_AUTHORIZER"] = "on"
	}
	return env
}

// FirstUser makes the admin, where nodes do not do so by themselves. Everybody may still do everything.
func (x *Closing) FirstUser(ctx context.Context) error {
	if _, byHand := x.c.target.(Kafka); !byHand {
		return nil
	}
	return x.c.AskController(ctx, func(conn *raw.Conn) error { return conn.SetUser(ctx, x.by.Admin.Name, x.by.Admin.Password) })
}

// OpenAddresses are where nodes took whoever came.
func (x *Closing) OpenAddresses() []string {
	var all []string
	for _, n := range x.c.Members() {
		all = append(all, x.c.target.(Securable).open(x.c.plan.nodes[n])...)
	}
	return all
}

func (Lockstep) open(n NodePlan) []string { return []string{n.Kafka, n.Local} }
