package shard

import (
	"context"
	"encoding/binary"
	"fmt"

	"lockstep/broker/internal/rafttransport"
)

// Serve answers what other nodes ask about this node's shards. find returns a
// shard, or nil for a number that there is none of.
func Serve(mux *rafttransport.Mux, find func(id uint32) *Shard) {
	const atLeastShard = -1 // bytes: any number from 4 on
	handle := func(service byte, size int, answer func(ctx context.Context, s *Shard, rest []byte) ([]byte, error)) {
		mux.Handle(service, func(ctx context.Context, _ int32, req []byte) ([]byte, error) {
			if len(req) != size && (size != atLeastShard || len(req) < 4) {
				return nil, fmt.Errorf("request of %d bytes to service %d", len(req), service)
			}
			s := find(binary.BigEndian.Uint32(req))
			if s == nil {
				return nil, fmt.Errorf("no such shard here")
			}
			return answer(ctx, s, req[4:])
		})
	}
	handle(rafttransport.ServiceReadIndex, 4, func(ctx context.Context, s *Shard, _ []byte) ([]byte, error) { return s.LocalReadIndex(ctx) })
	handle(rafttransport.ServiceLeaderLost, 8, func(_ context.Context, s *Shard, rest []byte) ([]byte, error) {
		return s.LeaderLost(int32(binary.BigEndian.Uint32(rest))), nil
	})
	handle(rafttransport.ServiceReplicaState, 4, func(_ context.Context, s *Shard, _ []byte) ([]byte, error) { return s.ReplicaState() })
	handle(rafttransport.ServiceFull, 9, func(_ context.Context, s *Shard, rest []byte) ([]byte, error) {
		s.fullPeers.note(int32(binary.BigEndian.Uint32(rest)), rest[4] == 1)
		return nil, nil
	})
	handle(rafttransport.ServiceApplied, 12, func(ctx context.Context, s *Shard, rest []byte) ([]byte, error) {
		return nil, s.awaitApplied(ctx, binary.BigEndian.Uint64(rest))
	})
	handle(rafttransport.ServiceRun, 48, func(ctx context.Context, s *Shard, rest []byte) ([]byte, error) { return s.serveRun(ctx, rest) })
	handle(rafttransport.ServiceEntry, 12, func(_ context.Context, s *Shard, rest []byte) ([]byte, error) {
		return s.serveEntry(binary.BigEndian.Uint64(rest))
	})
	handle(rafttransport.ServiceEndTopics, atLeastShard, func(ctx context.Context, s *Shard, topics []byte) ([]byte, error) {
		return nil, s.serveEnd(ctx, topics)
	})
}
