package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shard"
)

// HighestLevel is the highest cluster level that this version knows. What an older version
// cannot read is written only from the level on that goes with it, see Controller.Level.
const HighestLevel = 4

// listenersLevel is the level from which on brokers are stored with the names of their listeners.
const listenersLevel = 2

// accessLevel is the level from which on users are stored, and ACLs and quotas.
const accessLevel = 3

const (
	// levelAskEvery is the pause between two rounds of questions.
	levelAskEvery = 5 * time.Second
	// levelAskWithin bounds one round.
	levelAskWithin = time.Second
)

type levelAnswer struct{ Level int }

// raiseLevel is the command that raises the cluster's level. Fields may be added until the level
// that needs them is released: whoever applies the command knows that level.
type raiseLevel struct {
	To    int
	Terms []int32 `json:",omitempty"` // as command.Terms
}

// Level returns the cluster's level, 1 unless it was raised. It never goes down. Every node supports
// it, so what was introduced with that level may be written.
func (c *Controller) Level() int { return c.Machine.Level() }

// Level returns the cluster's level as this node knows it; see Controller.Level.
func (m *Machine) Level() int { return max(1, m.now.Load().Level) }

// Kinds returns the machines of shard 0, by the kind of their commands. They share m's state.
func (m *Machine) Kinds() map[byte]shard.Machine {
	return map[byte]shard.Machine{shard.KindCluster: m, shard.KindLevel: levelMachine{m}}
}

// levelMachine applies commands of shard.KindLevel, which raise the level, to a Machine, whose snapshots hold the level too.
// They have a kind of their own because commit 7c5aedd passes over unknown commands of shard.KindCluster, and stops at an
// entry of an unknown kind.
type levelMachine struct{ m *Machine }

// Apply implements shard.Machine; the result is an outcome or shard.ErrUnreadable.
func (l levelMachine) Apply(cmd []byte) any {
	var raise raiseLevel
	if err := shard.DecodeKnown(cmd, &raise); err != nil {
		return err
	}
	if err := checkLevel(raise.To); err != nil {
		return err
	}
	next := *l.m.now.Load()
	next.Version++
	next.Level = max(next.Level, raise.To)
	if l.m.Level() < 2 {
		next.noteEarlierEpochs(raise.Terms)
	}
	l.m.publish(&next)
	return outcome{Version: next.Version}
}

// Snapshot implements shard.Machine.
func (levelMachine) Snapshot() ([]byte, error) { return nil, nil }

// Restore implements shard.Machine.
func (levelMachine) Restore([]byte) error { return nil }

func checkLevel(level int) error {
	if level > HighestLevel {
		return fmt.Errorf("%w: the cluster's level is %d, and this version knows levels up to %d", shard.ErrUnreadable, level, HighestLevel)
	}
	return nil
}

// supportedLevel is the level that this node answers.
func (c *Controller) supportedLevel() int {
	if c.Config.LevelMax > 0 {
		return min(c.Config.LevelMax, HighestLevel)
	}
	return HighestLevel
}

// serveLevel answers rafttransport.ServiceLevel: the request is empty, the answer a levelAnswer in JSON. Versions that know
// level 1 only have no such service.
func (c *Controller) serveLevel(context.Context, int32, []byte) ([]byte, error) {
	return json.Marshal(levelAnswer{Level: c.supportedLevel()})
}

// agreedLevel returns the highest level that every node supports; 1 while one does not answer.
func (c *Controller) agreedLevel(ctx context.Context) int {
	lowest := HighestLevel
	for _, level := range c.supportedLevels(ctx) {
		lowest = min(lowest, level)
	}
	return max(1, lowest)
}

// supportedLevels returns the highest level that each node supports; 0 for one that does not answer.
func (c *Controller) supportedLevels(ctx context.Context) map[int32]int {
	ctx, cancel := context.WithTimeout(ctx, levelAskWithin)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	levels := map[int32]int{}
	for _, node := range c.Shard.Replicas() {
		asking.Go(func() {
			var answer levelAnswer
			data, err := c.Mux.Call(ctx, node, rafttransport.ServiceLevel, nil)
			if err == nil {
				err = json.Unmarshal(data, &answer)
			}
			if err != nil {
				c.Log.Debug("ask which level a node supports", "node", node, "error", err)
			}
			if rafttransport.NoService(err, node, rafttransport.ServiceLevel) {
				answer.Level = 1
			}
			mu.Lock()
			defer mu.Unlock()
			levels[node] = answer.Level
		})
	}
	asking.Wait()
	return levels
}

// Stores returns kerr.UnsupportedVersion until the cluster has reached a level, and says what that waits for.
func (c *Controller) Stores(ctx context.Context, level int) error {
	if c.Level() >= level {
		return nil
	}
	for node, supported := range c.supportedLevels(ctx) {
		switch {
		case supported == 0:
			return fmt.Errorf("node %d does not answer, and may not know users and ACLs yet: start it, or upgrade it: %w", node, kerr.UnsupportedVersion)
		case supported < level:
			return fmt.Errorf("node %d does not know users and ACLs yet: upgrade it first: %w", node, kerr.UnsupportedVersion)
		}
	}
	return fmt.Errorf("the cluster is about to rise to level %d, which users and ACLs need: try again in %v (--level-delay): %w", level, c.Config.LevelDelay, kerr.UnsupportedVersion)
}

// leads reports whether this node leads shard 0 and has applied all earlier commands.
func (c *Controller) leads() bool {
	st := c.Shard.Status()
	return st.Role == shard.Leader && st.Ready
}

// watchLevel raises the level while this node leads shard 0, until ctx ends. It does so when every
// node has supported a higher one for Config.LevelDelay, or at once while there are no topics.
func (c *Controller) watchLevel(ctx context.Context) {
	tick := time.NewTicker(min(levelAskEvery, max(c.Config.LevelDelay/4, 100*time.Millisecond)))
	defer tick.Stop()
	agreed, since := 1, time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !c.leads() || c.Level() >= c.supportedLevel() {
			agreed = 1
			continue
		}
		if now := c.agreedLevel(ctx); now != agreed {
			agreed, since = now, time.Now()
			if agreed > c.Level() {
				c.Log.Info("every node supports a higher level: the cluster rises to it after the delay, and then no older version can be started", "level", agreed, "delay", c.Config.LevelDelay)
			}
		}
		if agreed > c.Level() && (c.Machine.unused() || time.Since(since) >= c.Config.LevelDelay) {
			switch err := c.raiseLevel(ctx, agreed); {
			case err == nil:
				c.Log.Info("raised the cluster's level: versions that do not know it cannot be started any more", "level", agreed)
			case ctx.Err() == nil:
				c.Log.Warn("the cluster stays at its level until the next try", "error", err)
			}
		}
	}
}

// unused reports whether the cluster has never had a topic.
func (m *Machine) unused() bool {
	s := m.now.Load()
	return s.topics.empty() && s.deleted.empty()
}

// foundLevel raises the level of a cluster that is just forming, before its first other command.
// An error means that the other command has to be proposed again.
func (c *Controller) foundLevel(ctx context.Context) error {
	if c.ClusterID() != "" {
		return nil
	}
	if !c.leads() {
		return kerr.NotLeaderForPartition
	}
	if agreed := c.agreedLevel(ctx); agreed > c.Level() {
		return c.raiseLevel(ctx, agreed)
	}
	return nil
}

func (c *Controller) raiseLevel(ctx context.Context, to int) error {
	ctx, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	cmd, err := json.Marshal(raiseLevel{To: to, Terms: c.Terms()})
	if err == nil {
		_, err = c.Shard.Propose(ctx, shard.KindLevel, cmd)
	}
	if err != nil {
		return fmt.Errorf("raise the cluster's level to %d: %w", to, err)
	}
	return nil
}
