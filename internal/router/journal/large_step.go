package journal

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// largeStep holds the operations of a step with large values or very many rows. They are copied only at commit time,
// so that Enqueue does not block on the copy, and only once: into a batch of the final size, or into log entries.
type largeStep struct {
	ops   []step.JournalOp
	bytes []byte
}

// opOverhead is an upper bound on the bytes that a batch adds to an operation's key and value.
const opOverhead = 16

// estimateSize returns an upper bound on the length of the encoded step.
func (l *largeStep) estimateSize() int {
	size := batchrepr.HeaderLen
	for i := range l.ops {
		key, second := l.splitOp(&l.ops[i])
		size += len(key) + len(second) + opOverhead
	}
	return size
}

// splitOp returns an operation's key, and its value or the end of its range.
func (l *largeStep) splitOp(op *step.JournalOp) (key, second []byte) {
	key = l.bytes[op.Key.From:op.Key.To]
	if op.Delete {
		return key, l.bytes[op.End.From:op.End.To]
	}
	return key, op.FindValue(l.bytes)
}

// encode passes the step to write, piece by piece, in the format of a Pebble batch. write must not keep a piece.
func (l *largeStep) encode(write func([]byte)) {
	head := make([]byte, batchrepr.HeaderLen)
	batchrepr.SetCount(head, uint32(len(l.ops)))
	write(head)
	for i := range l.ops {
		key, second := l.splitOp(&l.ops[i])
		switch {
		case !l.ops[i].Delete:
			head = beginRecord(head[:0], pebble.InternalKeyKindSet, key)
			head = binary.AppendUvarint(head, uint64(len(second)))
		case len(second) > 0:
			head = beginRecord(head[:0], pebble.InternalKeyKindRangeDelete, key)
			head = beginKey(head, second)
		default:
			head = beginRecord(head[:0], pebble.InternalKeyKindDelete, key)
		}
		write(head)
		write(second)
	}
}

// beginRecord appends the kind and the key of a record.
func beginRecord(dst []byte, kind pebble.InternalKeyKind, key []byte) []byte {
	dst = beginKey(append(dst, byte(kind)), key)
	return append(dst, key...)
}

// beginKey appends what precedes the key of a core's row: its length and its prefix.
func beginKey(dst, key []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(1+len(key))), corePrefix)
}

// toBatch copies the step into a new batch.
func (l *largeStep) toBatch(db *pebble.DB) (*pebble.Batch, error) {
	repr := make([]byte, 0, l.estimateSize())
	l.encode(func(piece []byte) { repr = append(repr, piece...) })
	batch := db.NewBatch()
	return batch, batch.SetRepr(repr)
}
