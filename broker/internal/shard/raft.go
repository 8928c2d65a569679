package shard

import (
	"context"
	"io"
	"log/slog"
	"math"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shardlog"
)

// Raft's timers. A follower takes a leader for dead after one to two heartbeat timeouts of silence.
// With shorter ones, busy machines elect new leaders without need. A leader whose connections have
// ended is succeeded sooner (succession.go). Followers hear of commits by commit pushes, so the commit
// timeout does not delay readers.
const (
	heartbeatTimeout = 750 * time.Millisecond
	commitTimeout    = 500 * time.Millisecond
)

func (s *Shard) config() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(s.node)
	c.HeartbeatTimeout = heartbeatTimeout
	c.ElectionTimeout = heartbeatTimeout
	c.LeaderLeaseTimeout = heartbeatTimeout
	c.CommitTimeout = commitTimeout
	c.BatchApplyCh = true
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false
	// The log is the partitions' data: only retention shortens it. Snapshots
	// are taken by bytes, not by entries.
	c.TrailingLogs = math.MaxUint64
	c.SnapshotThreshold = math.MaxUint64
	c.SnapshotInterval = time.Hour
	c.NoSnapshotRestoreOnStart = true // Open has done it
	c.Logger = raftLogger(s.logger)
	return c
}

// startRaft starts a life of Raft on the log. A replica without data first finds
// its place (join.go).
func (s *Shard) startRaft(ctx context.Context) (*raft.Raft, error) {
	exists, err := raft.HasExistingState(s.raftLog, s.raftLog, s.snapshots)
	if err != nil {
		return nil, err
	}
	forms, t := false, s.transport()
	t.SetVoting(exists && s.votes()) // what comes now must not wait for Raft and get a vote then
	s.entriesFrom = t
	if !exists {
		if forms, err = s.join(ctx); err != nil {
			return nil, err
		}
	}
	c := s.config()
	if s.syncsLater() {
		t.SyncBefore(s.synced)
	}
	t.ReuseEntries(s.raftLog.HoldNewest)
	t.SetVoting(s.votes())
	c.HeartbeatTimeout = s.firstTimeout(forms)
	c.ElectionTimeout = c.HeartbeatTimeout
	s.brought = 0
	s.cut.Store(false)
	s.raftLog.HeadersOnly(true) // NewRaft looks at every entry above the snapshot
	r, err := raft.NewRaft(c, fsm{s}, watchedLog{s.raftLog, s}, watchedLog{s.raftLog, s}, s.snapshots, sending{scanning{t, s.raftLog}, s})
	s.raftLog.HeadersOnly(false) // also when that has failed
	if err != nil {
		return nil, err
	}
	s.raftNow.Store(r)
	return r, nil
}

// scanning ends HeadersOnly where NewRaft has looked at the log and not yet started Raft's
// goroutines, which need whole entries. NewRaft sets the heartbeat handler there.
type scanning struct {
	*rafttransport.ShardTransport
	log *shardlog.Log
}

// SetHeartbeatHandler implements raft.Transport.
func (t scanning) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.log.HeadersOnly(false)
	t.ShardTransport.SetHeartbeatHandler(handle)
}

// raftLogger passes Raft's log lines on. What Raft calls information is of
// interest only when one looks into a shard.
func raftLogger(l *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Level: hclog.Info, Output: raftLines{l}, DisableTime: true,
	})
}

type raftLines struct{ log *slog.Logger }

var _ io.Writer = raftLines{}

// Write takes one line of the form "[LEVEL] text".
func (w raftLines) Write(p []byte) (int, error) {
	level, text, _ := strings.Cut(strings.TrimSpace(string(p)), "]")
	text = strings.TrimSpace(text)
	switch strings.TrimPrefix(level, "[") {
	case "ERROR", "WARN":
		w.log.Debug(text, "raft", strings.TrimPrefix(level, "["))
	default:
		w.log.Debug(text)
	}
	return len(p), nil
}
