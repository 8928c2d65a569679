// Package history is the record of everything that a run of the suite did and saw.
//
// Every command given to a client, every answer, every record read, every fault and every
// observation of the cluster becomes one Event. Package oracle judges, over events alone. So a
// saved history can be judged again without a cluster, and a checker can be tested with a table.
//
// event.go has what an event holds, and which kinds there are. bytes.go keeps small keys and values
// whole, and large ones as a digest, so that a history stays small. log.go is the log itself:
// append, and wait until something has happened. line.go makes an event's line, sink.go writes lines
// to the file, and load.go reads them.
//
// A history file is one JSON object a line, in the order in which the suite learnt of the events. Times are
// nanoseconds since 1970 on the machine that runs the suite; drivers run on the same machine.
package history
