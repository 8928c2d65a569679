// Package protocol is how the compatibility suite talks to a client library: JSON lines over the standard streams of
// one process, the driver.
//
// The suite starts drivers with [Start] and [Process]. The two Go drivers only have to implement
// [Driver] and call [Main]. Whoever puts a client of their own under the suite, in any language,
// has the whole contract on this page.
//
// # A driver
//
// A driver is one process with one client library in it. It reads one JSON command a line on stdin,
// and writes one JSON event a line on stdout. It flushes whenever nothing more is waiting to be
// written. What it logs goes to stderr. When stdin closes it closes all it has open and exits with
// status 0, within [ShutdownGrace].
//
// One driver may hold several producers and consumers, each under a handle that the suite chooses.
// The commands of one handle take effect in the order they were given. Those of different handles,
// and their events, may overtake one another. A handle that is stuck (a producer whose broker is
// gone) holds up no other. Every event names the handle it belongs to, and an answer names the id
// of its command.
//
// Lines are UTF-8 and as long as they need to be: a driver must be ready for several MiB. Bytes are
// standard base64 with padding; null stays null, and "" is an empty value, which is not the same
// thing. Times called "at" are Unix nanoseconds by the driver's clock, taken when the library
// handed the fact over. "timestamp" is a record's own, in Unix milliseconds.
//
// # Commands and their answers
//
//	{"op":"info","id":1}
//	→ {"event":"info","id":1,"client":"kafka-python","version":"3.0.12","runtime":"CPython 3.11.7",
//	   "features":["rack","group"],"codecs":["none","gzip","snappy","lz4","zstd"]}
//
// What the driver is. features are those of [Features] that it has, as the constants there spell
// them. The suite sends it no record that needs a feature it lacks, and uses no codec that it does
// not name. Scenarios do take groups for granted.
//
//	{"op":"open_producer","id":2,"handle":"p1","bootstrap":["127.0.0.1:9092"],"topic":"t","acks":"all","codec":"none",
//	 "idempotent":true,"linger_ms":5,"batch_bytes":16384,"delivery_timeout_ms":120000,"max_request_bytes":1048576}
//	→ {"event":"opened","id":2,"handle":"p1"}
//
// With "ca", the path of a PEM file with a CA, brokers speak TLS, and have certificates from that CA. With "certificate" the
// client shows one too: that PEM file holds its key and its certificate. With "user" and "password" it logs in, by
// SCRAM-SHA-512. open_consumer has all four as well.
//
// acks is all, 1 or 0 (absent: all). codec is none, gzip, snappy, lz4 or zstd (absent: none). idempotent absent is
// false; linger_ms absent is 0; any other number that is absent or 0 is left at the library's default. "opened" does
// not mean that a broker was reached: most libraries connect later. A producer asks for its topic in such a way that brokers
// make it if it is not there.
//
//	{"op":"send","handle":"p1","partition":0,"first":0,"records":[
//	   {"key":"aw==","value":null,"headers":[["h","dg=="],["h",null]],"timestamp":1700000000000}]}
//	→ {"event":"acked","handle":"p1","n":0,"partition":0,"offset":5,"at":…}      or
//	→ {"event":"failed","handle":"p1","n":0,"partition":0,"error":"…","at":…}
//
// Sends the records, numbered first, first+1, …, to that very partition. Each is answered once,
// when its fate is known. "acked" has the offset it got. That is -1 where the client cannot know
// it: with acks 0, and in Java for a duplicate of an old batch. "failed" means that the client gave
// up, and not that the record is absent from the log. A record without a timestamp, or with 0, is
// stamped by the client. headers may be absent; their order and duplicates are kept.
//
//	{"op":"flush","id":3,"handle":"p1"}
//	→ {"event":"flushed","id":3,"handle":"p1"}
//
// Answered after the acked or failed of every record of that handle that was sent before it. What
// is sent after it is not waited for. A flush does not shorten the linger time.
//
//	{"op":"open_consumer","id":4,"handle":"c1","bootstrap":["127.0.0.1:9092"],"topic":"t","partitions":[0],
//	 "offsets":[0],"group":"","rack":"r2","max_wait_ms":500,"fetch_max_bytes":52428800,"isolation":"read_uncommitted",
//	 "session_timeout_ms":0}
//	→ {"event":"opened","id":4,"handle":"c1"}, then for each record, in order within a partition,
//	→ {"event":"record","handle":"c1","partition":0,"offset":5,"timestamp":…,"timestamp_type":"create",
//	   "key":…,"value":…,"headers":[…],"at":…}
//
// Without a group the partitions are assigned by hand, each from its offset; absent offsets are
// "earliest". With a group the topic is subscribed, and offsets are the group's. Where it has none,
// consumption starts at the earliest. session_timeout_ms is after how long without a heartbeat the
// group gives the member up. It is at least 6000, which is twice the time between the heartbeats of
// every library so far. A library that wants them closer has to be given that as well. rack absent:
// the client tells none. isolation absent: read_uncommitted. timestamp_type is create or append.
// Always: CRC checks on; no automatic commits; and without a group no automatic reset, so that one
// is seen (below). All else stays at the library's defaults: nothing is set to make a broker look
// good.
//
// In between come notices, which need no answer:
//
//	→ {"event":"notice","handle":"c1","kind":"error","error":"…","at":…}
//
// kind is reset when the library found its position out of range or the log cut back. It is
// rebalance when a group's assignment came or went; error tells which. It is error for whatever
// else the library reports, also what it retries by itself. A notice that only repeats the handle's
// last one is told at most once a second.
//
//	{"op":"seek","id":5,"handle":"c1","partition":0,"offset":3}  → {"event":"sought","id":5,"handle":"c1"}
//
// The next record of that partition after "sought" has that offset or a higher one.
//
//	{"op":"commit","id":6,"handle":"c1"}                         → {"event":"committed","id":6,"handle":"c1"}
//
// Commits the group's position, which is after the last record told, and waits for the coordinator's answer.
//
//	{"op":"close","id":7,"handle":"c1"}                          → {"event":"closed","id":7,"handle":"c1"}
//
// A producer first gets [CloseGrace] to deliver what is under way; what is left then is failed. A group's consumer
// leaves the group. The handle may be opened again.
//
// # Transactions
//
// open_producer with "transactional_id" makes a producer for transactions. "transaction_timeout_ms" and "request_timeout_ms"
// may come with it. "opened" then means that the coordinator has taken it, and has fenced whoever had the id before.
//
//	{"op":"begin","id":8,"handle":"p1"}                          → {"event":"begun","id":8,"handle":"p1"}
//
// What is sent after this belongs to the transaction, until it ends.
//
//	{"op":"send_offsets","id":9,"handle":"p1","consumer":"c1","partitions":[0],"offsets":[5]}
//	→ {"event":"offsets_sent","id":9,"handle":"p1"}
//
// Has the transaction commit offsets of a group. c1 is a member of it in the same driver, and its topic is meant. The group's
// generation and member are those of c1's last poll.
//
//	{"op":"commit","id":10,"handle":"p1"}                        → {"event":"committed","id":10,"handle":"p1"}
//	{"op":"abort","id":11,"handle":"p1"}                         → {"event":"aborted","id":11,"handle":"p1"}
//
// Answered when the library says that it is done. An error of these four, and of an open_producer that was refused, has "then"
// beside it. It is what the library tells a program to do: repeat the call, abort, or close the producer.
//
// # Errors
//
//	→ {"event":"error","id":8,"handle":"c1","fatal":false,"error":"commit: …"}
//
// answers a command that the library refused. The handle stays as it was (an open that is refused
// leaves none). With "fatal":true the command itself made no sense: no JSON, an unknown op, a
// handle that is not open or opened twice. The suite fails on that, as the mistake is the sender's.
// The driver goes on after either.
package protocol
