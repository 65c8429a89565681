package rows

import (
	"math"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Journal is the core's side of the journal. It writes rows by adding them to the step's effects,
// and knows which of them are on disk.
type Journal struct {
	*step.Base

	Seq     uint64 // sequence number of the latest operation; each row written or deleted has one
	Synced  uint64 // all operations up to this number are on disk
	Room    int64  // how many bytes its disk can still take
	emitted bool   // the step under way has operations
	Durable Meta   // the latest meta row that is on disk

	// Memory for building keys, rows and numbers in rows. It is used again and again.
	keyBuf, RowBuf, NumBuf []byte
}

// Running is the Ceiling of a router that has not ended yet. If it crashes, this stays on disk. The
// next start then takes the beginning of its own epoch as the ceiling: all versions of the router
// that crashed are below it.
const Running = math.MaxUint64

// Meta is the row of what must survive a restart but need not be exact. So it is written about once
// a second, and not with every write.
type Meta struct {
	Ceiling    uint64 // no version above this Seq was made; Running until the router ends in order
	Settled    uint64 // all versions up to this Seq are settled
	Mark       int64  // expiry time, in Unix milliseconds
	Generation uint64 // of the latest dirty mark
	// Seq is this row's own sequence number in the journal. Servers are told it only once it is on
	// disk. So after a crash, the journal is never behind what servers know of it.
	Seq   uint64
	Apart int64 // how far the wall clock was ahead of expiry time, in milliseconds
}

// Put writes a row. Its value is all parts, one after the other. The key and the parts are copied.
func (c *Journal) Put(key []byte, parts ...[]byte) {
	e := c.Effects
	op := step.JournalOp{Key: c.BytesToJournal(key)}
	op.Value.From = uint32(len(e.JournalBytes))
	for _, p := range parts {
		e.JournalBytes = append(e.JournalBytes, p...)
	}
	op.Value.To = uint32(len(e.JournalBytes))
	c.emit(op)
}

// PutValue writes the row that holds a record's value. A large value is not copied, so nobody may
// change it any more.
func (c *Journal) PutValue(key, val []byte) {
	if len(val) <= wire.LargeValue {
		c.Put(key, val)
		return
	}
	c.emit(step.JournalOp{Key: c.BytesToJournal(key), Shared: val})
}

// Del deletes a row.
func (c *Journal) Del(key []byte) {
	c.emit(step.JournalOp{Delete: true, Key: c.BytesToJournal(key)})
}

// emit adds an operation to the step's effects. After the journal has failed it only counts the
// operation: what waits for that number is never told that it is on disk.
func (c *Journal) emit(op step.JournalOp) {
	c.Seq++
	if c.Failed {
		return
	}
	c.Room -= int64(op.Value.To-op.Value.From) + int64(len(op.Shared))
	c.Effects.Journal = append(c.Effects.Journal, op)
	c.emitted = true
}

// EndStep tells the driver which operations the step has.
func (c *Journal) EndStep() {
	if c.emitted {
		c.Effects.JournalSeq, c.emitted = c.Seq, false
	}
}

// Restore takes the meta row as it was found at the start. Servers may have been told its sequence, so it
// goes on from there.
func (c *Journal) Restore(m Meta) { c.Durable, c.Seq, c.Synced = m, m.Seq, m.Seq }

// Sync notes that all operations up to seq are on disk.
func (c *Journal) Sync(seq uint64) {
	if seq > c.Seq {
		panic("coord: the journal synced what was never emitted")
	}
	c.Synced = max(c.Synced, seq)
}

// SyncMeta notes that a meta row is on disk.
func (c *Journal) SyncMeta(m Meta) { c.Durable = m }

// BytesToJournal copies b into the step's effects, for the key of a JournalOp or a JournalRead.
func (c *Journal) BytesToJournal(b []byte) step.Range {
	from := uint32(len(c.Effects.JournalBytes))
	c.Effects.JournalBytes = append(c.Effects.JournalBytes, b...)
	return step.Range{From: from, To: uint32(len(c.Effects.JournalBytes))}
}

// Expired is the moment up to which records have expired for good, in Unix milliseconds of expiry
// time. The journal has it on disk, so no crash of the router brings those records back. Whatever
// makes others forget a record must go by this moment, and not by Time.Expiry. It is behind that by
// ten seconds and a sync at most.
func (c *Journal) Expired() int64 { return c.Durable.Mark }

// Tight reports whether its disk is about full.
func (c *Journal) Tight() bool { return c.Room <= 0 }

// HasRoom notes how many bytes its disk can take from now on.
func (c *Journal) HasRoom(bytes int64) { c.Room = bytes }

// Budget is how many bytes of keys and values the journal may hold before it lets go of values that
// a server holds. It is 0 while the journal's disk is about full.
func (c *Journal) Budget() int64 {
	if c.Tight() {
		return 0
	}
	return c.Config.JournalBudget
}

// DelBetween deletes the rows of a kind from one key up to but not including another, except those
// whose keys are in kept. These are in ascending order. All keys lack the first byte, which is the
// kind.
func (c *Journal) DelBetween(kind byte, from, end []byte, kept [][]byte) {
	key := func(k []byte, more ...byte) step.Range {
		c.keyBuf = append(append(append(c.keyBuf[:0], kind), k...), more...)
		return c.BytesToJournal(c.keyBuf)
	}
	at := key(from)
	for _, k := range kept {
		c.emit(step.JournalOp{Delete: true, Key: at, End: key(k)})
		at = key(k, 0) // the lowest key after this one
	}
	c.emit(step.JournalOp{Delete: true, Key: at, End: key(end)})
}

// FirstOf is the lowest key that a row of a partition can have, without the first byte.
func FirstOf(p kv.Partition) []byte { return appendNumbers(nil, uint16(p)) }

// Never is a journal sequence that is never synced. What waits for it is not answered.
const Never = math.MaxUint64
