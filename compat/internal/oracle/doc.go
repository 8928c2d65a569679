// Package oracle judges a history. Its functions are pure: events in, violations out; no cluster, no clock.
//
// violation.go says what a judgement is. lives.go, index.go and finallog.go lay out the events of a
// cell for judging. Then each oracle has a file:
//
//   - acked.go (1): what is read is what was acknowledged at its offset, equal in every field that the client can show;
//     and nothing is read that was never sent;
//   - onevalue.go (2): one offset has one value, whoever reads it and when; idempotent producers leave no
//     duplicates; a reader is not sent back; groups.go (2): nor is a group, behind what it has committed;
//   - raw.go (3): replicas hold the same bytes, those that the producer sent, under a right CRC-32C; an answer begins
//     with the batch that holds the offset asked for;
//   - committed.go (4): nothing is shown, or claimed by a high watermark, that is not there in the end;
//   - monotonic.go (5): replicas' high watermarks, log starts and epochs only rise; epochs.go (5): batches carry the epoch
//     of the leader that took them; sessions.go (5): no reader loses its position, whichever replica it asks;
//   - linearizable.go (6): sessions that were promised linearizable reads, or their own writes, get them;
//   - progress.go (7): how long readers and writers stood still, and whether they went on within the bounds that the
//     history names; resume.go: how long each took to go on after each fault;
//   - tail.go (8, and 1): what readers were not given, and whether it is lost or undelivered;
//   - brokers.go (9): every answer to a question for metadata names brokers;
//   - txn.go lays out transactions, for txn_reads.go (10, 15): what readers of committed transactions are given, txn_torn.go (11):
//     all or nothing, txn_offsets.go (12): a group's offsets and the records that go with them, txn_zombies.go (13): producers
//     that were replaced, and txn_stable.go (14): last stable offsets;
//   - tables.go (16): who has read a compacted partition knows the newest value of each key.
//
// Kafka's transactions allow more than a database's. None of this is a violation here:
//   - Writes of several transactions lie between each other.
//   - One partition may show a commit before another.
//   - Offsets have gaps.
//   - A commit whose answer was lost may have either outcome.
//   - Records may be visible only some time after the answer.
//
// An oracle that cannot see enough says so. A reader without records, a promise without a probe, or
// a bound without its fault is a violation (rule "vacuous"), never a pass. So is a search that was
// given up (rule "unknown").
package oracle
