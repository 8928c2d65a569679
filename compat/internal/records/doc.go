// Package records makes what the clients exchange, from a seed: the same seed gives the same records.
//
// Nasty records are what brokers and clients have tripped over. Keys and values are null, empty, or
// of every byte value. Headers repeat, are null, or are not ASCII. Timestamps are out of order, and
// one record is near the size limit. Plain records are lines of text, for tools that cannot carry
// more than that (the console tools).
package records
