// Package routing decides which replica answers a client's reads, and which nodes clients are told
// of.
//
// Its one door is Router. Route answers for one partition of a Fetch: send records, wait, send the
// client to another replica, or refuse. What else clients are told of leaders and followers, as in
// metadata, comes from the same Router. So no client is sent to a node that sends it back.
//
// Read router.go first, then decide.go, the table of answers. replicas.go says what it means to be
// behind; followers.go chooses the follower for a consumer, and visits.go remembers what became of
// earlier choices.
//
// # What must always hold
//
//   - The same situation has the same answer: decide is pure, and its test has the whole table.
//   - A client is never sent to the node that answers it, nor to another one beside an error.
//   - Nothing here waits, or asks another node. Where a replica has to be confirmed first, the answer is Confirm.
package routing
