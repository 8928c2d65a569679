package api

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"lockstep/broker/internal/memory"
	"lockstep/broker/internal/mutant"
	"lockstep/broker/internal/recordbatch"
)

// The broker looks at the records of a batch in these cases:
//
//   - a client asks for a record by its time: the header has only the largest timestamp,
//   - a producer has left out the largest timestamp,
//   - a header claims more records than the batch can be expected to hold,
//   - a topic is compacted, and its records need keys.
//
// It reads them as a stream, in the memory that the codec needs (inflateMemory). An unpacker shares
// that memory out.

// maxInflated bounds how far one batch is unpacked, in bytes: it is the producer's choice what it
// inflates to.
const maxInflated = 128 << 20

// stamped is one record's place in time.
type stamped struct{ offset, timestamp int64 }

// seen is what is looked at of a record.
type seen struct {
	stamped
	keyed bool
}

// unpacker has batches unpacked in a bounded amount of memory: who finds none waits.
type unpacker struct{ memory *memory.Budget }

// mostUnpacking is what all batches that are being unpacked may take, in bytes, on a machine with enough memory.
const mostUnpacking = 256 << 20

// newUnpacker returns one for a node that may use so much memory, in bytes; 0: unknown.
func newUnpacker(available int64) unpacker {
	most := int64(mostUnpacking)
	if available > 0 {
		most = min(most, available/8)
	}
	return unpacker{memory.NewBudget(most)}
}

var (
	// errStopped ends a walk over records early.
	errStopped = errors.New("stopped")
	// errInflated ends it when a batch inflates to more than maxInflated, or needs more memory than there is.
	errInflated = fmt.Errorf("the batch inflates to more than %d bytes, or needs too much memory for that", maxInflated)
)

// firstSince returns the first record of b at or above offset from that is not
// older than ts; ok is false when there is none. Where b inflates to more than maxInflated, it may return
// the first record that it has not looked at instead.
func (u unpacker) firstSince(ctx context.Context, b recordbatch.Batch, ts, from int64) (found stamped, ok bool, err error) {
	if mutant.Is(mutant.TimeOffByOne) {
		ts++
	}
	last := stamped{b.BaseOffset() - 1, b.FirstTimestamp()}
	err = u.walkRecords(ctx, b, func(r seen) error {
		if last = r.stamped; r.timestamp >= ts && r.offset >= from {
			found, ok = r.stamped, true
			return errStopped
		}
		return nil
	})
	if errors.Is(err, errInflated) {
		return stamped{max(last.offset+1, from), last.timestamp}, true, nil
	}
	return found, ok, err
}

// newest returns the first record of b at or above offset from with the largest timestamp, as far
// as it looks into b. If there is none, ok is false.
func (u unpacker) newest(ctx context.Context, b recordbatch.Batch, from int64) (found stamped, ok bool, err error) {
	err = u.walkRecords(ctx, b, func(r seen) error {
		if r.offset >= from && (!ok || r.timestamp > found.timestamp) {
			found, ok = r.stamped, true
		}
		return nil
	})
	if errors.Is(err, errInflated) {
		if err = nil; !ok {
			return stamped{max(b.BaseOffset(), from), b.MaxTimestamp()}, true, nil
		}
	}
	return found, ok, err
}

// walkRecords calls visit for the records of b in order. It ends with ctx, and with errInflated after
// maxInflated bytes.
func (u unpacker) walkRecords(ctx context.Context, b recordbatch.Batch, visit func(seen) error) error {
	need := inflateMemory(b)
	if need > u.memory.Size() {
		return errInflated
	}
	taken, err := u.memory.Take(ctx, need)
	if err != nil {
		return err
	}
	defer u.memory.Give(taken)
	in, err := Inflate(b)
	if err != nil {
		return fmt.Errorf("open the batch at offset %d: %w", b.BaseOffset(), err)
	}
	defer in.Close()
	r := bufio.NewReaderSize(&bounded{ctx: ctx, in: in, left: maxInflated}, 16<<10)
	for i := range b.NumRecords() {
		at, err := readStamp(r, b)
		if err != nil {
			return fmt.Errorf("record %d of the batch at offset %d: %w", i, b.BaseOffset(), err)
		}
		if err := visit(at); err != nil {
			if errors.Is(err, errStopped) {
				return nil
			}
			return err
		}
	}
	return nil
}

// bounded reads up to left bytes, and only while ctx lasts.
type bounded struct {
	ctx  context.Context
	in   io.Reader
	left int
}

// Read implements io.Reader.
func (b *bounded) Read(p []byte) (int, error) {
	if err := b.ctx.Err(); err != nil {
		return 0, err
	}
	if b.left == 0 {
		return 0, errInflated
	}
	n, err := b.in.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// readStamp reads one record and keeps its place in time: length, attributes,
// timestamp delta, offset delta and the key's length come first.
func readStamp(r *bufio.Reader, b recordbatch.Batch) (seen, error) {
	length, err := binary.ReadVarint(r)
	if err != nil {
		return seen{}, noEOF(err)
	}
	if length < 0 || length > maxInflated {
		return seen{}, fmt.Errorf("length %d", length)
	}
	begin, err := r.Peek(min(int(length), 1+3*binary.MaxVarintLen64))
	if err != nil {
		return seen{}, noEOF(err)
	}
	var timestamp, offset, key int64
	n, m := 0, 0
	if len(begin) > 0 {
		timestamp, n = binary.Varint(begin[1:])
	}
	if n > 0 {
		offset, m = binary.Varint(begin[1+n:])
	}
	if m <= 0 {
		return seen{}, fmt.Errorf("a record of %d bytes without timestamp and offset", length)
	}
	key, _ = binary.Varint(begin[1+n+m:])
	if _, err := r.Discard(int(length)); err != nil {
		return seen{}, noEOF(err)
	}
	if b.LogAppendTime() {
		return seen{stamped{b.BaseOffset() + offset, b.MaxTimestamp()}, key >= 0}, nil
	}
	return seen{stamped{b.BaseOffset() + offset, b.FirstTimestamp() + timestamp}, key >= 0}, nil
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
