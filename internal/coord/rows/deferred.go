package rows

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// deferred holds the latest journal operations while no reply depends on them. A sync of their own would
// delay the next operations, so they are emitted with those, when something waits for them (Require), or
// once the journal has been idle for maxDeferMillis. Until then a crash loses them, like any operation that
// is not synced.
type deferred struct {
	on    bool             // new operations are deferred
	ops   []step.JournalOp // their ranges refer to bytes
	bytes []byte
	ended []kv.Hash // of the hints that have left their group rows
	since int64     // when the first was deferred or the latest sync ended, in monotonic milliseconds
}

// count returns the number of deferred operations.
func (d *deferred) count() int { return len(d.ops) + len(d.ended) }

// maxDeferMillis is how long deferred operations wait for others while the journal is idle.
const maxDeferMillis = step.TickInterval

// Defer sets whether the following operations are deferred. They must not be range deletes or large values.
func (c *Journal) Defer(on bool) { c.deferred.on = on }

// HasDeferred reports whether operations have not been emitted yet.
func (c *Journal) HasDeferred() bool { return c.deferred.count() > 0 }

// DefersRemoval reports whether the removal of a key's hint is deferred. It is for tests.
func (c *Journal) DefersRemoval(db kv.DB, key []byte) bool {
	hash := kv.HashKey(db, key)
	row := c.HintKey(EntryRows, db, hash, key)
	return slices.Contains(c.deferred.ended, hash) || slices.ContainsFunc(c.deferred.ops, func(op step.JournalOp) bool {
		return op.Delete && bytes.Equal(c.deferred.bytes[op.Key.From:op.Key.To], row)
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
func (c *Journal) emittedSeq() uint64 { return c.Seq - uint64(c.deferred.count()) }

// keepDeferred moves op, whose key and value are the last bytes of the step's effects, to the deferred
// operations.
func (c *Journal) keepDeferred(op step.JournalOp) {
	d, e := &c.deferred, c.Effects
	c.beginDeferring()
	d.ops = append(d.ops, shifted(op, uint32(len(d.bytes))-op.Key.From))
	d.bytes = append(d.bytes, e.JournalBytes[op.Key.From:]...)
	e.JournalBytes = e.JournalBytes[:op.Key.From]
}

// keepEnded defers the removal of a hint from its group row.
func (c *Journal) keepEnded(hash kv.Hash) {
	c.beginDeferring()
	c.deferred.ended = append(c.deferred.ended, hash)
}

func (c *Journal) beginDeferring() {
	if !c.HasDeferred() {
		c.deferred.since = c.Time.MonoMillis
	}
}

// emitDeferred adds the deferred operations to the step's effects. After a journal failure it drops them.
func (c *Journal) emitDeferred() {
	d, e := &c.deferred, c.Effects
	if d.count() > 0 && !c.Failed {
		for _, op := range d.ops {
			e.Journal = append(e.Journal, shifted(op, uint32(len(e.JournalBytes))))
		}
		e.JournalBytes, c.emitted = append(e.JournalBytes, d.bytes...), true
	}
	d.ops = kv.DropIfLarger(d.ops[:0], maxIdleDeferredBytes)
	d.bytes = kv.DropIfLarger(d.bytes[:0], maxIdleDeferredBytes)
	d.ended = kv.DropIfLarger(d.ended[:0], maxIdleDeferredBytes)
}

// maxIdleDeferredBytes is the largest buffer that is kept for reuse. No budget counts it.
const maxIdleDeferredBytes = 1 << 20

// shifted returns op with its key and value moved by offset, modulo 2^32.
func shifted(op step.JournalOp, offset uint32) step.JournalOp {
	op.Key = step.Range{From: op.Key.From + offset, To: op.Key.To + offset}
	if !op.Delete {
		op.Value = step.Range{From: op.Value.From + offset, To: op.Value.To + offset}
	}
	return op
}
