package rows

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// deferred holds the latest journal operations while no reply depends on them. A sync of their own would
// delay the next operations, so they are emitted with those, when something waits for them (Require), or
// once the journal has been idle for maxDeferMillis. Until then a crash loses them, like any operation that
// is not synced.
type deferred struct {
	on    bool             // new operations are deferred
	ops   []step.JournalOp // their ranges refer to bytes
	bytes []byte
	since int64 // when the first was deferred or the latest sync ended, in monotonic milliseconds
}

// maxDeferMillis is how long deferred operations wait for others while the journal is idle.
const maxDeferMillis = step.TickInterval

// Defer sets whether the following operations are deferred. They must not be range deletes or large values.
func (c *Journal) Defer(on bool) { c.deferred.on = on }

// HasDeferred reports whether operations have not been emitted yet.
func (c *Journal) HasDeferred() bool { return len(c.deferred.ops) > 0 }

// DefersDelete reports whether the deletion of a row is deferred. It is for tests.
func (c *Journal) DefersDelete(key []byte) bool {
	return slices.ContainsFunc(c.deferred.ops, func(op step.JournalOp) bool {
		return op.Delete && bytes.Equal(c.deferred.bytes[op.Key.From:op.Key.To], key)
	})
}

// Require emits the operations up to seq, because something is about to wait for their sync.
func (c *Journal) Require(seq uint64) {
	if seq > c.emittedSeq() {
		c.emitDeferred()
	}
}

// TickDeferred emits the deferred operations once they have waited long enough.
func (c *Journal) TickDeferred() {
	if c.Failed || c.Synced == c.emittedSeq() && c.Time.MonoMillis-c.deferred.since >= maxDeferMillis {
		c.emitDeferred()
	}
}

// emittedSeq returns the sequence of the latest operation that the driver has been given.
func (c *Journal) emittedSeq() uint64 { return c.Seq - uint64(len(c.deferred.ops)) }

// keepDeferred moves op, whose key and value are the last bytes of the step's effects, to the deferred
// operations.
func (c *Journal) keepDeferred(op step.JournalOp) {
	d, e := &c.deferred, c.Effects
	if len(d.ops) == 0 {
		d.since = c.Time.MonoMillis
	}
	d.ops = append(d.ops, shifted(op, uint32(len(d.bytes))-op.Key.From))
	d.bytes = append(d.bytes, e.JournalBytes[op.Key.From:]...)
	e.JournalBytes = e.JournalBytes[:op.Key.From]
}

// emitDeferred adds the deferred operations to the step's effects. After a journal failure it drops them.
func (c *Journal) emitDeferred() {
	d, e := &c.deferred, c.Effects
	if len(d.ops) > 0 && !c.Failed {
		for _, op := range d.ops {
			e.Journal = append(e.Journal, shifted(op, uint32(len(e.JournalBytes))))
		}
		e.JournalBytes, c.emitted = append(e.JournalBytes, d.bytes...), true
	}
	d.ops, d.bytes = d.ops[:0], d.bytes[:0]
}

// shifted returns op with its key and value moved by offset, modulo 2^32.
func shifted(op step.JournalOp, offset uint32) step.JournalOp {
	op.Key = step.Range{From: op.Key.From + offset, To: op.Key.To + offset}
	if !op.Delete {
		op.Value = step.Range{From: op.Value.From + offset, To: op.Value.To + offset}
	}
	return op
}
