package dump

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"lockstep/broker/internal/node"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/shardlog"
)

// content is what the log holds of a partition that clients can read.
type content struct {
	*partition.Partition
	batches int
	bytes   int64
}

// showShard writes all of a shard. The error is that the context has ended.
func (d *dumper) showShard(s *openShard) error {
	about := shardItem{Shard: s.number, Applied: s.state.Applied()}
	if s.log != nil {
		about.Term, about.Commit = s.log.Term, s.committed()
		s.faults = append(s.log.Faults, s.faults...)
	}
	d.write(about)
	for _, f := range s.faults {
		d.fault(f)
	}
	if s.log == nil {
		return nil
	}
	for _, snapshot := range s.log.Snapshots {
		d.write(snapshotItem{Shard: s.number, File: snapshot.Name, Index: snapshot.Index, Term: snapshot.Term, Bytes: snapshot.Bytes})
	}
	partitions := d.partitions(s)
	contents := make(map[partition.Key]*content, len(partitions))
	for _, p := range partitions {
		contents[p.Key()] = &content{Partition: p}
	}
	intact := len(s.faults) == 0
	for _, segment := range s.log.Segments {
		damaged, err := d.showSegment(s, segment, contents)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		intact = intact && err == nil && len(damaged) == 0
	}
	for _, p := range partitions {
		k, c := p.Key(), contents[p.Key()]
		d.write(partitionItem{Shard: s.number, Topic: d.name(k.Topic), Partition: k.Partition, LogStart: p.LogStart(), HighWatermark: p.HighWatermark(), Batches: c.batches, Bytes: c.bytes})
		if p.Missing() && intact {
			d.fault(shardlog.Fault{File: node.ShardDir(d.dir, s.number), Problem: fmt.Sprintf("records of %s-%d are missing: segments are gone", d.name(k.Topic), k.Partition)})
		}
	}
	d.showGroups(s)
	d.showTransactions(s)
	return nil
}

// showSegment writes a segment, what it holds, and what is damaged in it.
func (d *dumper) showSegment(s *openShard, segment *shardlog.SegmentFile, contents map[partition.Key]*content) ([]shardlog.Fault, error) {
	d.write(segmentItem{
		Shard: s.number, File: segment.Name, First: segment.First, Last: segment.Last, FirstTerm: segment.FirstTerm, LastTerm: segment.LastTerm,
		LogBytes: segment.EntryBytes, DiskBytes: segment.FileBytes, Sealed: segment.Sealed,
	})
	damaged, err := s.log.Read(segment, 0, func(e *raft.Log) error {
		if e.Type == raft.LogCommand && len(e.Data) > 0 && e.Data[0] == partition.BlobKind {
			if err := d.showEntry(s, e, contents); err != nil {
				d.fault(shardlog.FaultOf(segment.Name, fmt.Errorf("entry %d: %w", e.Index, err)))
			}
		}
		return d.ctx.Err()
	})
	for _, f := range damaged {
		d.fault(f)
	}
	return damaged, err
}

// showEntry counts the batches of an entry, and writes them if they are asked for.
func (d *dumper) showEntry(s *openShard, e *raft.Log, contents map[partition.Key]*content) error {
	return partition.EachRun(e.Data, func(epoch int32, k partition.Key, batches []byte, replaces *partition.Replacement) error {
		if r := replaces; r != nil && d.Batches {
			d.write(replacementItem{
				Shard: s.number, Index: e.Index, Topic: d.name(k.Topic), Partition: k.Partition,
				Offset: r.From, LastOffset: r.To - 1, Bytes: len(batches), Arrived: r.Arrived,
			})
		}
		for len(batches) > 0 {
			b, after, err := recordbatch.Next(batches)
			if err != nil {
				return err
			}
			if len(b) < recordbatch.HeaderLen {
				return fmt.Errorf("%d bytes that are no batch", len(b))
			}
			unread := ""
			switch c := contents[k]; {
			case e.Index > s.committed():
				unread = uncommitted
			case c == nil:
				unread = deleted
			case uint64(uint32(epoch)) != e.Term:
				unread = refused
			default:
				unread = c.add(e.Index, b)
			}
			d.showBatch(s, e.Index, k, b, unread)
			batches = after
		}
		return nil
	})
}

// add counts a batch that lies in an entry, if clients read it. Else it returns why they do not.
func (c *content) add(index uint64, b recordbatch.Batch) string {
	if b.NextOffset() <= c.LogStart() {
		return deleted
	}
	switch in := c.LiesIn(b.LastOffset()); {
	case in > index:
		return replaced
	case in < index:
		return refused
	}
	c.batches, c.bytes = c.batches+1, c.bytes+int64(len(b))
	return ""
}

var errDamaged = errors.New("the batch is not what its CRC-32C says")

func (d *dumper) showBatch(s *openShard, index uint64, k partition.Key, b recordbatch.Batch, unread string) {
	if !d.Batches {
		return
	}
	name := d.name(k.Topic)
	d.write(batchItem{
		Shard: s.number, Index: index, Topic: name, Partition: k.Partition, Offset: b.BaseOffset(), LastOffset: b.LastOffset(),
		Records: b.NumRecords(), Bytes: len(b), Epoch: b.PartitionLeaderEpoch(), Codec: codec(b), ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(),
		Sequence: b.BaseSequence(), MaxTimestamp: b.MaxTimestamp(), CRC: fmt.Sprintf("%08x", b.CRC()), Unread: unread,
	})
	if !d.Records {
		return
	}
	err := errDamaged
	if !b.Damaged() { // compacted ones have fewer records than offsets
		err = eachRecord(b, func(r recordItem) error {
			r.Topic, r.Partition = name, k.Partition
			d.write(r)
			return d.ctx.Err()
		})
	}
	if err != nil && d.ctx.Err() == nil {
		d.fault(shardlog.Fault{File: node.ShardDir(d.dir, s.number), Problem: fmt.Sprintf("entry %d: records of %s-%d from offset %d on: %v", index, name, k.Partition, b.BaseOffset(), err)})
	}
}

func (d *dumper) showTransactions(s *openShard) {
	all := s.transactions.All()
	for _, id := range slices.Sorted(maps.Keys(all)) {
		t := all[id]
		about := transactionItem{
			Shard: s.number, TransactionalID: id, State: t.State.String(), Producer: t.ProducerID, Epoch: t.Epoch,
			Partitions: []string{}, Groups: append([]string{}, t.Groups...),
		}
		for _, p := range t.Parts {
			about.Partitions = append(about.Partitions, fmt.Sprintf("%s-%d", d.name(p.Key.Topic), p.Key.Partition))
		}
		d.write(about)
	}
}

func (d *dumper) showGroups(s *openShard) {
	for _, g := range s.groups.Groups() {
		about := groupItem{Shard: s.number, Group: g.ID, Members: []memberItem{}, Offsets: []offsetItem{}}
		if m := g.Meta; m != nil {
			about.ProtocolType, about.Protocol, about.Generation = m.ProtocolType, m.Protocol, m.Generation
			for _, x := range m.Members {
				about.Members = append(about.Members, memberItem{Member: x.ID, Instance: x.InstanceID, ClientID: x.ClientID, Host: x.ClientHost})
			}
		}
		for _, tp := range g.Partitions() {
			o := g.Offsets[tp]
			about.Offsets = append(about.Offsets, offsetItem{Topic: tp.Topic, Partition: tp.Partition, Offset: o.Offset, Epoch: o.LeaderEpoch, Metadata: o.Metadata, Committed: o.CommitTime})
		}
		d.write(about)
	}
}
