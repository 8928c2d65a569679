// Package checksum spares computing a known CRC-32C again. Combine works it out from those of the
// parts. Attach and Attached have a Raft entry carry the one of its data.
//
// A record batch needs a checksum in many places. The producer's in its header is verified, each
// replica's log stores one, and each frame between nodes has one. Only two of them read the bytes:
// the leader, when it verifies what a producer has sent, and a follower, when it verifies a frame.
// All others combine:
//
//	producer's CRC ─▶ blob's ─▶ entry's extension ─▶ frame of the leader's log
//	 (verified)                        │
//	                                   └─▶ frame to a follower ─▶ frame of its log
//	                                            (verified)
//
// Combining also guards more. If a byte changes in memory after it was verified, a combined
// checksum does not match any more. One that is computed again would hide the change.
package checksum
