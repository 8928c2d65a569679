// Package partition is one replica's view of the partitions of a shard. It knows which bytes of the
// shard's log belong to which offsets, and how far each partition is committed. It also knows their
// leader epochs and producers.
//
// A shard's log holds blobs of many batches of many partitions. A run is the contiguous part of one
// entry that belongs to one partition: whole batches, just as clients will fetch them. Set applies
// committed entries run by run and gives out a Partition for each key. Start reading at Set.Apply,
// then Partition.Read. records.go has reads that leave in the log what need not be looked at.
//
// # What must always hold
//
//   - Only committed runs reach a Partition, so its high watermark is the end
//     of its last run, and moves only in Apply, and never back.
//   - Runs of a partition follow each other without a gap: a run is accepted
//     only if it was stamped for the term of the entry that carries it and if
//     its first offset is the partition's next. Every replica decides this
//     from the log alone, so all agree; a refused run stays in the log unseen.
//     (A leader that lost and regained its leadership while a proposal waited
//     could otherwise publish offsets that are taken.)
//   - A log start moves forward only, by a command in the log, to at most the
//     high watermark of that moment. Below it nothing is readable at once; what
//     is known of producers stays. So the oldest entry that any partition needs
//     (Set.FirstNeeded) never goes back either, and whoever removes what lies
//     before it must do so only once a state that says so is durable: a state
//     that wants more than there is cannot be restored (Reindex).
//   - A reader that is overtaken by that finds its entry or its index gone: it
//     looks at the log start again, and answers OFFSET_OUT_OF_RANGE.
//   - Records can be replaced by an entry that has them again, as they are or without some (replace.go). For
//     each offset the latest such entry counts. Every offset from the log start to the high watermark
//     belongs to a run, whether it still has a record or not. A reader who finds nothing looks again.
//   - Everything that decides is in the log: even the clock by which producers
//     are forgotten is the leader's (forget.go).
//
// # Index
//
// A partition finds an offset by binary search over its stretches, and then over a stretch's runs.
// Of a run it knows base offset, Raft index, position and length in the entry's payload. The runs
// of a sealed segment are written beside it (a sidecar) and dropped from memory. A reference for
// each stretch stays until the log start passes it. If the disk does not take a sidecar, it stays
// in memory until it does. See index.go for the format. Offsets and Raft indexes are never compared
// with each other.
package partition
