// Package server accepts clients' connections and carries requests to package
// api and its responses back.
//
// Start at Server.Listen and Server.Run; conn.go has the life of one
// connection:
//
//	socket ── reader ──> backlog (bounded, in order) ── writer ──> socket
//	            │                                          │
//	            └ decodes a frame, starts its handler      └ waits for the answer
//
// The reader is one goroutine. It starts handlers in the order of the requests. The writer is a
// goroutine while there is an answer to wait for. It waits for the answers in the same order, as the
// protocol demands. So a Fetch that waits for records delays only what comes after it on its own
// connection. Such a Fetch is parked, and has no goroutine (backlog.go).
//
// A request's deadline counts from its arrival (api/request.go), so several slow ones take no longer
// than one. When too much is pending, the reader stops reading, and TCP tells the client.
//
// Where the listener speaks TLS, the reader first does the handshake (tls.go). So a slow client holds up
// nobody who comes after it.
//
// # Frames
//
//	0  4  length of what follows, big-endian, at most config.MaxRequestBytes
//	4  2  API key
//	6  2  API version
//	8  4  correlation id, which the response begins with
//	12    client id, tags (from the API's first flexible version), body
//
// A length out of range is refused before anything is read or allocated for it. One above
// config.MaxOtherRequestBytes is refused once it is seen that the API is not Produce. Some requests
// close their connection, after the answers to earlier ones, with one log line. Such are a frame
// that cannot be decoded, an unknown API key, and a version in which the protocol has no room for
// an error.
//
// # Stopping
//
// When the context of Run ends, nothing is accepted or read any more. Handlers see their ctx end,
// so parked requests are answered at once. Answers that are still being waited for (commits) have
// drainTime to get out.
package server
