// Package transaction coordinates transactions: which partitions and groups take part in each, and
// whether it is committed or aborted.
//
// Each transactional id lives in one shard (group.ShardOf), and its coordinator is the node that leads that
// shard. As for consumer groups there are two types, one of each for every shard on every node:
//
//   - Machine is the replicated half: what is known of each transactional id.
//   - Coordinator is the leader's half. It decides, has the Machine's log commit what it decided, and then has the
//     shards that take part end the transaction.
//
// # Order of reading
//
// state.go has the states of a transactional id, and what each request makes of them, as pure functions. machine.go
// and codec.go are what is stored. coordinator.go has what begins and ends with a leadership, which shard/tenure.go
// follows, and requests.go the requests. end.go is what follows a decision, and due.go has time-outs.
//
// # The protocol
//
// In Kafka's first one (KIP-98, 360, 447) clients name partitions and groups before they write to them. In that of KIP-890 leaders
// do so for them, and each end raises the producer's epoch.
//
//	Empty ──add──▶ Ongoing ──end──▶ PrepareCommit ──all shards have ended it──▶ CompleteCommit ──add──▶ Ongoing
//	                  │
//	                  └──end, time-out, a new producer──▶ PrepareAbort ──likewise──▶ CompleteAbort
//
// # What must always hold
//
//   - A transaction is committed if and only if its PrepareCommit is committed in this shard's log. Nothing later changes that.
//   - No shard is told of an end before the decision is committed.
//   - The next transaction begins only with, or after, the command that completes the last one.
//   - A connection that is new to the coordinator has to ask twice: what comes late from a connection that its client has given up
//     has no effect.
//   - A producer hears of success, or of an error that ends it, only after a commit or after a majority has confirmed the coordinator.
//   - The lock is never held across a Propose, or a call to another node.
package transaction
