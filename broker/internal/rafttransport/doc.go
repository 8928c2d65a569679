// Package rafttransport carries the traffic of every Raft group of a node, and
// the calls nodes make to each other, over one TCP port.
//
// Start at Mux (mux.go): New, Handle, Shard, then Run. ShardTransport (shard.go) is what one Raft
// group sees: raft.Transport, raft.WithPreVote and raft.WithClose, with both ServerID and
// ServerAddress being the decimal node id. Then read link.go, greet.go, watch.go and client.go (the
// side that asks), and accept.go and serve.go (the side that answers). inbound.go is the way into
// Raft. push.go and views.go have what the library does not offer. through.go and relay.go are the
// two sides of a connection through a third node.
//
// # Connections
//
// A node asks over connections it dialled itself and answers on those its peer dialled. So a proxy
// in front of a node sees one direction of a link only. Two connections per peer go to the same
// address:
//
//	urgent  heartbeats, votes, commit pushes, TimeoutNow, small calls
//	bulk    AppendEntries, snapshots, large calls
//
// so that a heartbeat never waits behind a blob. Everything on a connection is
// multiplexed: a request carries an id, its response the same id.
//
// A connection is usable once both sides have shown who they are:
//
//	hello (32 bytes, both ways, little endian)
//	0        8         10     11       12       16         20        24       26        28        32
//	| magic  | version | lane | status | sender | receiver | cluster | shards | process | CRC-32C |
//
// The receiver refuses a hello that does not fit, and says why (misfit.go). It may be meant for
// another node. Or its sender has another cluster's data, another number of shards, or the id of a
// process that the receiver hears already.
//
// A node greets in version 2 first, and in version 1 when the peer knows no other
// (greet.go). The frames are the same. From level 2 of the cluster on, version 1
// is refused.
//
// In version 2 the dialler speaks first once it is welcome. Only then does its
// connection take the place of an earlier one: it may have greeted on several
// paths, and goes on with one.
//
// # TLS
//
// With Config.TLS the dialler begins TLS before its hello, and the receiver knows that by the first
// byte (secure.go). Both show their certificates. Where TLS is required, who has none of a node gets no
// answer, and neither has one who greets as another node. A relayed connection has TLS from end to end.
//
// # Through a third node
//
// A node D that cannot connect to X asks a third node T to connect it (Config.Relay):
//
//	0                              32       36       40
//	| hello, status 8, D to T      | target | CRC-32C |
//
// T dials X, answers with a hello, and from then on copies bytes, both ways. What
// follows is D's ordinary hello to X. T asks nobody in turn, and only nodes of
// version 2 are asked.
//
//	the direct path is refused   T is asked after 250 ms (relayAfter)
//	the peer falls silent        after 300 ms (doubtAfter), if a ping is not answered: the direct
//	                             path is tried again, and T, and the first that greets is used
//	T does not reach X either    T is asked again every 100 ms (askAgain) while the direct path is tried
//	a connection goes through T  the direct path is tried again, with a growing pause
//
// When a connection changes its path, what is pending on it fails as it does when
// a connection ends.
//
// # Frames
//
//	0        4      5       6    8       12         16        24           28
//	| length | type | flags | 0  | shard | body CRC | id      | header CRC | body ... |
//
// Little endian; length counts the body, at most MaxFrame. Both checksums are
// CRC-32C; the header's is verified before its length is believed. Type bit 7
// marks a response, flag bit 0 an error whose text is the body. A frame that is
// not as it must be ends its connection, never the process.
//
//	AppendEntries: RPC header, term, prev index, prev term, commit, count,
//	               count × (index, term, appended at, data length, extension length, type),
//	               then every entry's data and extension, one after the other
//
// On the way out the entries' bytes are handed to writev where they lie. On the way in every
// entry's Data is a view into one buffer allocated for that frame. Entry data is therefore never to
// be written to again, on either side.
//
// # Time
//
// A connection is closed when nothing arrives on it for Config.PeerTimeout, not even the answer to
// a ping. Whatever is pending on it fails, and it is dialled again. The receiver of a large frame
// reports bytes as they trickle in, so a slow link is not mistaken for a dead one. An AppendEntries
// of any size has Config.AppendTimeout from the moment its last byte has arrived.
//
// # What must always hold
//
//   - What a third node says itself is no sign of life of the peer. Contact, Lost
//     and a shard's leader are judged by bytes and connections of the two ends.
//   - When one half of a relayed connection ends, the other does, so that the death
//     of a process shows at once.
//   - Requests of one pipeline leave on one connection, in order, and reach the
//     shard's Consumer in that order. Only heartbeats and commit pushes may
//     overtake them, and a push waits until its entry is acknowledged.
//   - Nothing that reads from a socket waits for Raft: a shard whose queue is
//     full refuses, and a snapshot has a window its sender must keep to.
//   - Every goroutine belongs to the Mux, a ShardTransport or a connection, and
//     Mux.Close waits for all of them.
package rafttransport
