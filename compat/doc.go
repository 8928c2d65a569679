// Package compat is the end-to-end suite. It has three brokers behind toxiproxy, real clients that
// read from followers, and faults that are shown to bite. Oracles judge what every client saw. The
// suite imports nothing of the broker, and runs against any Kafka-protocol cluster. Of Lockstep it
// also asks what its HTTP endpoints tell.
//
// TestCompat runs it (`make compat`). README.md beside this file says how, and what it needs. The
// order to read in:
//   - internal/scenarios: the test plan
//   - internal/scenario: the frame it runs in
//   - internal/cluster: what is under test
//   - internal/clients: who reads and writes
//   - internal/history: what is remembered
//   - internal/oracle: how it is judged
package compat
