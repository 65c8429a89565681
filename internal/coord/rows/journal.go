package rows

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Journal is the core's handle on the journal. It writes rows by adding them to the step's effects, and
// tracks which are synced.
type Journal struct {
	*step.Base

	Seq       uint64 // sequence of the latest operation; each write or delete has one
	Synced    uint64 // all operations up to this number are on disk
	FreeSpace int64  // free disk space, in bytes
	emitted   bool   // the current step has operations
	Durable   Meta   // the latest meta row that is on disk
	deferred  deferred
	groups    groupRows

	submitted    uint64 // the latest Effects.JournalSeq
	waitingSince int64  // the latest sync, or the first submission after it, in monotonic milliseconds

	deliveryBytes int64 // of the rows under DeliveryPrefix

	expiryRows []expiryRow // those with a later time than Durable has, oldest first

	// Scratch buffers for keys, rows and numbers.
	keyBuf, RowBuf, NumBuf []byte
}

// Running is the Ceiling of a router that has not shut down. After a crash it remains on disk, and the next
// start uses the beginning of its own epoch as the ceiling, which is above all of the crashed router's
// versions.
const Running = math.MaxUint64

// Meta is the row for state that must survive a restart but may lag. It is written about once a second.
type Meta struct {
	Ceiling    uint64 // no higher Seq was assigned; Running until a clean shutdown
	Settled    uint64 // all versions up to this Seq are settled
	ExpiryTime int64  // expiry time, in Unix milliseconds
	Generation uint64 // of the latest dirty flag
	// Seq is this row's own journal sequence. Servers learn it only once it is on disk, so after a crash
	// the journal is never behind their view of it.
	Seq        uint64
	WallOffset int64 // wall clock minus expiry time, in milliseconds
}

// Put writes a row whose value is the concatenation of parts. It copies the key and the parts.
func (c *Journal) Put(key []byte, parts ...[]byte) { c.emit(c.makePut(key, parts...)) }

// Reserve makes room in the step's effects for operations with this many copied bytes, and for a few more.
func (c *Journal) Reserve(operations, bytes int) {
	const spareShare, operationBytes = 16, 56
	c.Config.Heap.MakeRoom(operationBytes*operations + 2*bytes) // the journal's batch copies those
	e := c.Effects
	e.Journal = step.Grow(e.Journal, operations+operations/spareShare)
	e.JournalBytes = step.Grow(e.JournalBytes, bytes+bytes/spareShare)
}

// A value is long from 1/longValueShare of Config.MaxStepCopyBytes on.
const longValueShare = 64

// IsLong reports whether a value is worth a buffer of its own in a step of many bytes.
func (c *Journal) IsLong(value []byte) bool {
	return len(value) > c.Config.MaxStepCopyBytes/longValueShare
}

// needsOwnBuffer reports whether a value is long, and the step already has many bytes. Their common buffer would
// double, and so copy the values of a bulk transaction several times.
func (c *Journal) needsOwnBuffer(value []byte) bool {
	return c.IsLong(value) && len(c.Effects.JournalBytes) >= c.Config.MaxStepCopyBytes && !c.deferred.on
}

func (c *Journal) makePut(key []byte, parts ...[]byte) step.JournalOp {
	e := c.Effects
	op := step.JournalOp{Key: c.BytesToJournal(key)}
	if len(parts) == 1 && c.needsOwnBuffer(parts[0]) {
		op.Shared = bytes.Clone(parts[0])
		return op
	}
	op.Value.From = uint32(len(e.JournalBytes))
	for _, p := range parts {
		e.JournalBytes = append(step.Grow(e.JournalBytes, len(p)), p...)
	}
	op.Value.To = uint32(len(e.JournalBytes))
	return op
}

// PutValue writes the row that holds a record's value. A large value is not copied, and must not be
// modified afterwards.
func (c *Journal) PutValue(key, val []byte) {
	if len(val) <= wire.LargeValue {
		c.Put(key, val)
		return
	}
	c.PutShared(key, val)
}

// PutShared writes a row without copying its value, which must not be modified afterwards.
func (c *Journal) PutShared(key, val []byte) {
	c.emit(step.JournalOp{Key: c.BytesToJournal(key), Shared: val})
}

// Del deletes a row.
func (c *Journal) Del(key []byte) { c.emit(c.makeDelete(key)) }

func (c *Journal) makeDelete(key []byte) step.JournalOp {
	return step.JournalOp{Delete: true, Key: c.BytesToJournal(key)}
}

// emit adds an operation to the step's effects. After a journal failure it only advances Seq, to a sequence
// that is never synced.
func (c *Journal) emit(op step.JournalOp) {
	c.Seq++
	if c.Failed {
		return
	}
	c.FreeSpace -= int64(op.Value.To-op.Value.From) + int64(len(op.Shared))
	if c.deferred.on {
		c.keepDeferred(op)
		return
	}
	c.emitDeferred()
	c.write(op)
}

// write adds an operation that has its sequence to the step's effects.
func (c *Journal) write(op step.JournalOp) {
	c.Effects.Journal = append(step.Grow(c.Effects.Journal, 1), op)
	c.emitted = true
}

// EndStep writes the changed group rows and sets Effects.JournalSeq, if the step has operations.
func (c *Journal) EndStep() {
	if !c.emitted {
		return
	}
	c.writeGroups()
	if c.submitted <= c.Synced {
		c.waitingSince = c.Time.MonoMillis
	}
	c.Effects.JournalSeq, c.emitted = c.emittedSeq(), false
	c.submitted = c.Effects.JournalSeq
}

// SyncWaitMillis returns for how long the journal has had operations to sync, and has finished no sync.
func (c *Journal) SyncWaitMillis() int64 {
	if c.submitted <= c.Synced || c.Failed {
		return 0
	}
	return c.Time.MonoMillis - c.waitingSince
}

// Restore loads the meta row at startup. Sequences continue from the row's, which servers may already know.
func (c *Journal) Restore(m Meta) { c.Durable, c.Seq, c.Synced = m, m.Seq, m.Seq }

// Sync records that all operations up to seq are on disk.
func (c *Journal) Sync(seq uint64) {
	if seq > c.emittedSeq() {
		panic("coord: the journal synced a sequence that was never emitted")
	}
	c.Synced, c.deferred.since = max(c.Synced, seq), c.Time.MonoMillis
	c.waitingSince = c.Time.MonoMillis
}

// SyncMeta records that a meta row is on disk.
func (c *Journal) SyncMeta(m Meta) {
	c.Durable = m
	c.expiryRows = slices.DeleteFunc(c.expiryRows, func(r expiryRow) bool { return r.time <= m.ExpiryTime })
}

// expiryRow is the first write of a time, in Unix milliseconds, under ExpiryTimeKey.
type expiryRow struct {
	seq  uint64
	time int64
}

// PutExpiryTime writes the current expiry time without a meta row.
func (c *Journal) PutExpiryTime() {
	now := c.Time.Expiry
	c.Put(ExpiryTimeKey, binary.LittleEndian.AppendUint64(c.NumBuf[:0], uint64(now)))
	if n := len(c.expiryRows); !c.Failed && (n == 0 || c.expiryRows[n-1].time < now) {
		c.expiryRows = append(c.expiryRows, expiryRow{c.Seq, now})
	}
}

// IsExpiryDurable reports whether the expiry time after a crash would be at least at. Unlike Expired, it
// includes the rows of PutExpiryTime.
func (c *Journal) IsExpiryDurable(at int64) bool {
	covers := func(r expiryRow) bool { return r.seq <= c.Synced && at <= r.time }
	return at <= c.Expired() || slices.ContainsFunc(c.expiryRows, covers)
}

// BytesToJournal copies b into the step's effects, for the key of a JournalOp or a JournalRead.
func (c *Journal) BytesToJournal(b []byte) step.Range {
	from := uint32(len(c.Effects.JournalBytes))
	c.Effects.JournalBytes = append(step.Grow(c.Effects.JournalBytes, len(b)), b...)
	return step.Range{From: from, To: uint32(len(c.Effects.JournalBytes))}
}

// Expired returns the durable expiry time, in Unix milliseconds: no router crash can revive records that
// expired by then. Garbage collection must use it instead of Time.Expiry. It lags that by at most ten
// seconds plus one sync.
func (c *Journal) Expired() int64 { return c.Durable.ExpiryTime }

// DiskFull reports whether the journal's disk is nearly full.
func (c *Journal) DiskFull() bool { return c.FreeSpace <= 0 }

// SetFreeSpace records the free space of the journal's disk.
func (c *Journal) SetFreeSpace(bytes int64) { c.FreeSpace = bytes }

// Budget returns the bytes of keys and values that the journal may hold before it drops values that a
// server has. It is 0 while the disk is nearly full.
func (c *Journal) Budget() int64 {
	if c.DiskFull() {
		return 0
	}
	return max(0, c.Config.JournalBudget-c.deliveryBytes)
}

// SetDeliveryBytes records how much of the budget the popped jobs take.
func (c *Journal) SetDeliveryBytes(bytes int64) { c.deliveryBytes = bytes }

// DelBetween deletes the rows of one kind in [from, end), except those in kept, which must be sorted. All
// keys exclude the kind byte.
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

// FirstOf returns the lowest possible key of a partition's rows, without the kind byte.
func FirstOf(p kv.Partition) []byte { return appendNumbers(nil, uint16(p)) }

// Never is a journal sequence that is never synced.
const Never = math.MaxUint64
