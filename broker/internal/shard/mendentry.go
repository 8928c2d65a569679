package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/shardlog"
)

// A leader reads old entries of its log for replicas that lack them. Where its disk has damaged one, another replica gives it: what is
// committed is the same on all.

// entryWithin bounds how long another replica may take to give an entry. Raft waits meanwhile.
const entryWithin = 3 * time.Second

// entryHeaderLen is the length of what stands before the data and the extensions of an entry in an answer.
const entryHeaderLen = 8 + 8 + 1 + 4 + 1

// errUnlike says that another replica has something else, or does not know whether it is committed.
var errUnlike = errors.New("it may have another entry there")

// notGiven says that no other replica gives an entry.
type notGiven struct {
	index uint64
	why   error
}

func (e *notGiven) Error() string {
	return fmt.Sprintf("no other node gives entry %d: %v", e.index, e.why)
}

// entryOfOthers gets an entry from another replica, and returns which one that was. fits is shardlog.Give's; nil: what this replica has applied
// is meant, and any committed entry is the right one.
func (s *Shard) entryOfOthers(ctx context.Context, index uint64, fits func(e *raft.Log, committed bool) bool, e *raft.Log) (node int32, err error) {
	if fits == nil {
		if index > s.appliedIndex.Load() {
			return 0, fmt.Errorf("entry %d may not be committed", index)
		}
		fits = func(_ *raft.Log, committed bool) bool { return committed }
	}
	request := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, s.id), index)
	err = errors.New("there is no other node")
	for _, node = range s.replicas {
		if node == s.node {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, entryWithin)
		var answer []byte
		answer, err = s.mux.Call(asking, node, rafttransport.ServiceEntry, request)
		cancel()
		if err != nil {
			continue
		}
		var committed bool
		if committed, err = decodeEntry(index, answer, e); err == nil && !fits(e, committed) {
			err = fmt.Errorf("node %d: %w", node, errUnlike)
		}
		if err == nil {
			return node, nil
		}
	}
	return 0, &notGiven{index: index, why: err}
}

func decodeEntry(index uint64, answer []byte, e *raft.Log) (committed bool, err error) {
	if len(answer) < entryHeaderLen {
		return false, fmt.Errorf("answer of %d bytes", len(answer))
	}
	data, extensions := answer[entryHeaderLen:], int(binary.BigEndian.Uint32(answer[17:]))
	if extensions > len(data) {
		return false, fmt.Errorf("answer of %d bytes, %d of them extensions", len(answer), extensions)
	}
	*e = raft.Log{
		Index: index, Term: binary.BigEndian.Uint64(answer), AppendedAt: time.UnixMilli(int64(binary.BigEndian.Uint64(answer[8:]))), Type: raft.LogType(answer[16]),
		Extensions: data[:extensions:extensions], Data: data[extensions:],
	}
	return answer[21] == 1, nil
}

// serveEntry answers rafttransport.ServiceEntry: request shard u32, index u64; answer term u64, when it was appended in ms since 1970 i64,
// type u8, length of the extensions u32, whether this replica knows it to be committed u8, extensions, data. A replica whose own log is
// damaged answers before it has recovered.
func (s *Shard) serveEntry(index uint64) ([]byte, error) {
	committed := byte(0)
	if index <= max(s.appliedIndex.Load(), s.raftLog.Committed()) {
		committed = 1
	}
	var answer []byte
	err := s.raftLog.Replay(index, index, func(e *raft.Log) error { // GetLog may leave out the data, while Raft starts
		answer = binary.BigEndian.AppendUint64(answer, e.Term)
		answer = binary.BigEndian.AppendUint64(answer, uint64(e.AppendedAt.UnixMilli()))
		answer = binary.BigEndian.AppendUint32(append(answer, byte(e.Type)), uint32(len(e.Extensions)))
		answer = append(answer, committed)
		answer = append(append(answer, e.Extensions...), e.Data...)
		return nil
	})
	return answer, err
}

// sending is the transport as Raft sees it. A snapshot is sent with the log's files as they are, and a receiver refuses damaged ones. Then
// another replica has to lead, whose log is whole.
type sending struct {
	scanning
	shard *Shard
}

// refusedAs is what receivers of all versions say of a damaged entry.
const refusedAs = "damaged on the way"

// InstallSnapshot implements raft.Transport.
func (t sending) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	t.shard.snapshotsSent.Add(1)
	defer t.shard.snapshotsSent.Add(-1)
	err := t.scanning.InstallSnapshot(id, target, args, resp, data)
	if err == nil || !strings.Contains(err.Error(), refusedAs) {
		return err
	}
	first, ferr := t.log.FirstIndex()
	if ferr == nil {
		ferr = t.log.Replay(first, args.LastLogIndex, func(e *raft.Log) error {
			first = e.Index + 1
			return nil
		})
	}
	if errors.Is(ferr, shardlog.ErrDamaged) {
		t.shard.suspect(first)
		t.shard.logger.Warn("the log is damaged, so that another replica cannot get it from here: handing over", "error", ferr)
		t.shard.damagedLog.Store(true)
	}
	return err
}
