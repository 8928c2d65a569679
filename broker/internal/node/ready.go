package node

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"lockstep/broker/internal/shard"
)

// tellReady logs once that clients can come, and which addresses they are told.
func (n *Node) tellReady(ctx context.Context) error {
	listeners, err := n.cfg.Listeners()
	if err != nil {
		return err
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for n.notReady() != "" {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
	var told []string
	for _, l := range listeners {
		told = append(told, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
	}
	n.log.Info("ready", "node", n.cfg.NodeID, "advertised", strings.Join(told, ","))
	return nil
}

// notReady says why this node cannot serve, and "" when it can. Then it is registered, every shard
// has a leader, and what this replica knows is not far behind.
func (n *Node) notReady() string {
	for _, s := range n.shards {
		st := s.Status()
		switch {
		case s.Failed() != nil:
			return fmt.Sprintf("shard %d has stopped: %v", s.ID(), s.Failed())
		case st.Damaged:
			return fmt.Sprintf("the disk has damaged the log of shard %d, which waits until another node gives what is missing", s.ID())
		case st.Waiting:
			return fmt.Sprintf("shard %d is empty and waits until all other nodes have told what they have of it", s.ID())
		case st.Rebuilding:
			return fmt.Sprintf("shard %d is being rebuilt from the other nodes", s.ID())
		case st.Leader < 0:
			return fmt.Sprintf("shard %d has no leader that this node hears", s.ID())
		case st.Role == shard.Leader && !st.Ready:
			return fmt.Sprintf("shard %d is taking over from its last leader", s.ID())
		case st.LagEntries > n.cfg.LagMaxEntries:
			return fmt.Sprintf("shard %d is %d entries behind its leader", s.ID(), st.LagEntries)
		}
	}
	if !n.control.Registered() {
		return "this node is not registered with the cluster yet"
	}
	if !n.control.Current() {
		return "this node does not know all topics yet"
	}
	return ""
}
