package partition

import (
	"encoding/binary"
	"fmt"

	"lockstep/broker/internal/shardlog"
)

// ErrUnreadable is shardlog's.
var ErrUnreadable = shardlog.ErrUnreadable

// A Blob is the payload of a data entry in the shard's log:
//
//	 0       1        2          4           8                16
//	+-------+--------+----------+-----------+----------------+------ … -+
//	| kind  | format | reserved | epoch     | clock          | runs     |
//	+-------+--------+----------+-----------+----------------+------ … -+
//
// and a run, repeated to the end:
//
//	 0               16          20         24
//	+---------------+-----------+----------+---------- … -+
//	| topic id      | partition | length   | batches      |
//	+---------------+-----------+----------+---------- … -+
//
// Integers are big-endian. epoch is the Raft term that the leader stamped the
// batches for, clock its wall clock in milliseconds. kind is BlobKind, and format
// BlobFormat.
//
// A blob of ReplacingFormat has runs that take the place of earlier records (replace.go), from the
// cluster's level 3 on. Their headers are longer:
//
//	 24        32       40       48
//	+---------+--------+--------+---------- … -+
//	| arrival | from   | to     | batches      |
//	+---------+--------+--------+---------- … -+
//
// The partition's records of offsets from up to to are these batches from then on, also if there are none.
// arrival is the clock of the blob in which the newest of them came first.
//
// Blobs of RewrittenFormat are of version 2451e7d (rewrite.go). Their runs' headers end with arrival.
const (
	BlobKind   = 1
	BlobFormat = 1
	// RewrittenFormat is that of blobs with all records of quiet partitions. They are not written any more.
	RewrittenFormat = 2
	// ReplacingFormat is that of blobs whose runs take the place of earlier records.
	ReplacingFormat = 3

	BlobHeaderLen = 16
	RunHeaderLen  = 24
	arrivalLen    = 8  // of a rewritten run, behind its header
	replacingLen  = 24 // of a run that replaces others, the same
)

// headerLen is the length of the headers of a blob's runs, by its format.
func headerLen(format byte) int {
	switch format {
	case RewrittenFormat:
		return RunHeaderLen + arrivalLen
	case ReplacingFormat:
		return RunHeaderLen + replacingLen
	}
	return RunHeaderLen
}

// AppendBlobHeader starts a blob for batches stamped with epoch at clock
// (milliseconds since 1970).
func AppendBlobHeader(dst []byte, epoch int32, clock int64) []byte {
	return appendBlobHeader(dst, BlobFormat, epoch, clock)
}

// AppendReplacingHeader starts a blob of ReplacingFormat.
func AppendReplacingHeader(dst []byte, epoch int32, clock int64) []byte {
	return appendBlobHeader(dst, ReplacingFormat, epoch, clock)
}

func appendBlobHeader(dst []byte, format byte, epoch int32, clock int64) []byte {
	dst = append(dst, BlobKind, format, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(epoch))
	return binary.BigEndian.AppendUint64(dst, uint64(clock))
}

// AppendRunHeader starts a run of length bytes of batches of k.
func AppendRunHeader(dst []byte, k Key, length int) []byte {
	dst = append(dst, k.Topic[:]...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(k.Partition))
	return binary.BigEndian.AppendUint32(dst, uint32(length))
}

// blob is a decoded view over a payload.
type blob struct {
	format byte
	epoch  int32
	clock  int64
	data   []byte // the whole payload
}

func parseBlob(data []byte) (blob, error) {
	if len(data) < BlobHeaderLen || data[0] != BlobKind {
		return blob{}, fmt.Errorf("not a data blob (%d bytes)", len(data))
	}
	if data[1] < BlobFormat || data[1] > ReplacingFormat {
		return blob{}, fmt.Errorf("%w: data blob of format %d, and this version reads %d to %d", ErrUnreadable, data[1], BlobFormat, ReplacingFormat)
	}
	if data[2] != 0 || data[3] != 0 {
		return blob{}, fmt.Errorf("%w: data blob with flags %#x, which this version does not know", ErrUnreadable, data[2:4])
	}
	return blob{
		format: data[1],
		epoch:  int32(binary.BigEndian.Uint32(data[4:])),
		clock:  int64(binary.BigEndian.Uint64(data[8:])),
		data:   data,
	}, nil
}

// runs calls fn with each run's key, the position of its batches in the
// payload, and the batches.
func (b blob) runs(fn func(k Key, pos int, batches []byte) error) error {
	header := headerLen(b.format)
	for pos := BlobHeaderLen; pos < len(b.data); {
		rest := b.data[pos:]
		if len(rest) < header {
			return fmt.Errorf("run header at %d is cut short", pos)
		}
		var k Key
		copy(k.Topic[:], rest)
		k.Partition = int32(binary.BigEndian.Uint32(rest[16:]))
		n := int(binary.BigEndian.Uint32(rest[20:]))
		if n > len(rest)-header {
			return fmt.Errorf("run of %d bytes at %d is cut short", n, pos)
		}
		pos += header
		if err := fn(k, pos, b.data[pos:pos+n:pos+n]); err != nil {
			return err
		}
		pos += n
	}
	return nil
}
