// Package dump shows what lies in a node's data directory, to people and to jq.
//
// Begin at Run (dump.go). It reads shard by shard. state.go brings a shard's newest snapshot and
// the entries after it together, as the node itself would. log.go goes through all segments with
// their batches. Each thing that it finds is an item (items.go), which is written as text or as
// JSON.
//
// What must always hold:
//
//   - Nothing in the directory is changed, and no lock is taken. So a node may run on it. What that
//     removes or writes meanwhile is no damage.
//   - Memory is bounded by the state of one shard and by one batch, whatever the directory's size.
package dump
