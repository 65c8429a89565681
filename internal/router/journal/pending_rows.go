package journal

import (
	"bytes"
	"errors"
	"math"
	"sync"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
)

// pendingRows buffers the hints and times of a raft member's applied steps. A transaction's hints are deleted
// milliseconds after their commit, so most reach the disk only as part of a log entry.
//
// Invariants:
//  1. Pebble has exactly the rows as of its stored position, and the log after that position. Raft applies
//     that log again after a crash. So a flush includes the position, and no log compaction passes it.
//  2. Readers use only Pebble, after a flush.
type pendingRows struct {
	sync.Mutex
	unflushed
	at          routers.Position // of the latest step
	stored      hintFilter
	storedIndex uint64 // a lower bound of the position in Pebble
}

// unflushed is the effect of the steps since the last flush.
type unflushed struct {
	rows       map[string]pendingRow
	bytes      int // size of the steps, without the data of split ones; 0 if there are no steps
	splitBytes int // size of the steps that have several chunks
	rowBytes   int // size of the keys and values in rows
}

// pendingRow is the latest change of a row. Its key and value point into log entries, which are immutable.
type pendingRow struct {
	value   routers.Span
	deletes bool
}

// setRow replaces the change of a row.
func (u *unflushed) setRow(name string, row pendingRow) {
	u.uncountRow(name)
	u.rowBytes += len(name) + row.value.Len()
	u.rows[name] = row
}

// dropRow forgets the change of a row.
func (u *unflushed) dropRow(name string) {
	u.uncountRow(name)
	delete(u.rows, name)
}

func (u *unflushed) uncountRow(name string) {
	if row, found := u.rows[name]; found {
		u.rowBytes -= len(name) + row.value.Len()
	}
}

// hasValue reports whether the latest change of a row sets it.
func (u *unflushed) hasValue(name string) bool {
	row, found := u.rows[name]
	return found && !row.deletes
}

const (
	// pendingOverhead is about the memory of one row in the map, or of one log entry beside its data.
	pendingOverhead = 96
	// A flush is cheap if it writes at most 1/cheapFlushShare of unflushed.splitBytes.
	cheapFlushShare = 16
)

// needsFlush reports whether the steps take too much memory, now or when a restart loads them from the log. After large
// steps, it also takes a moment at which their values are deleted, so that no limit or log compaction makes Pebble
// store them.
func (u *unflushed) needsFlush(memTable int) bool {
	isFull := u.bytes+len(u.rows)*pendingOverhead >= memTable/2 || u.splitBytes > memTable
	isCheapNow := u.splitBytes >= memTable/cheapFlushShare && u.rowBytes <= u.splitBytes/cheapFlushShare
	return isFull || isCheapNow
}

// isDeferrable reports whether a step is valid, fits into a memtable, and changes only single rows that may be pending.
func (j *Journal) isDeferrable(step routers.Chunks) bool {
	records := skipHeader(step)
	if records.Len() == 0 || records.Len() > int(j.memTable) {
		return false
	}
	for records.Len() > 0 {
		change, ok := cutRowChange(&records)
		if !ok || !mayBePending(change.key) {
			return false
		}
	}
	return true
}

// mayBePending reports whether a row is one of those that change under any load: a hint, a group row, a server's apply
// sequence or the time.
func mayBePending(key []byte) bool {
	isApplySequence := bytes.HasPrefix(key, []byte{corePrefix, rows.AppliedRows})
	return isHint(key) || isGroupRow(key) || isApplySequence || isTimeRow(key)
}

// deferStepLocked applies a deferrable step to the pending rows.
func (j *Journal) deferStepLocked(a *routers.Applied) error {
	p := &j.pending
	if p.rows == nil {
		p.rows = map[string]pendingRow{}
	}
	if len(a.Step) > 1 {
		p.splitBytes += a.Step.Size()
	} else {
		p.bytes += a.Step.Size()
	}
	for records := skipHeader(a.Step); records.Len() > 0; {
		change, _ := cutRowChange(&records)
		j.deferChangeLocked(&change)
		if a.Live && isTimeRow(change.key) {
			j.observeRowTime(change.key, change.value.Bytes())
		}
	}
	p.at, p.bytes = a.At, p.bytes+pendingOverhead
	if !p.needsFlush(int(j.memTable)) {
		return nil
	}
	return j.flushPendingLocked()
}

// deferChangeLocked records a change. The deletion of a row that Pebble lacks only cancels its pending change.
func (j *Journal) deferChangeLocked(c *rowChange) {
	p := &j.pending
	name := unsafe.String(&c.key[0], len(c.key))
	switch {
	case !c.deletes:
		p.setRow(name, c.pendingRow)
	case !p.stored.mayContain(c.key), p.hasValue(name) && !p.stored.recheckKey(j.db, c.key):
		p.dropRow(name)
	default:
		p.setRow(name, c.pendingRow)
	}
}

// StoredIndex returns an index of the raft log up to which Pebble has the rows of all entries.
func (j *Journal) StoredIndex() uint64 {
	j.pending.Lock()
	defer j.pending.Unlock()
	return j.pending.storedIndex
}

// flushPending writes the pending rows and their position to Pebble, atomically and without a sync.
func (j *Journal) flushPending() error { return j.flushPendingThrough(math.MaxUint64) }

// flushPendingThrough is flushPending, unless Pebble has the rows of all entries up to an index.
func (j *Journal) flushPendingThrough(index uint64) error {
	j.pending.Lock()
	defer j.pending.Unlock()
	if index <= j.pending.storedIndex {
		return nil
	}
	return j.flushPendingLocked()
}

func (j *Journal) flushPendingLocked() error {
	p := &j.pending
	if p.bytes == 0 {
		return nil
	}
	batch := j.db.NewBatchWithSize(p.rowBytes + len(p.rows)*pendingOverhead + positionRowBytes)
	defer batch.Close()
	for key, row := range p.rows {
		if row.deletes {
			_ = batch.Delete([]byte(key), nil) // fails only for indexed batches
			continue
		}
		op := batch.SetDeferred(len(key), row.value.Len())
		copy(op.Key, key)
		row.value.CopyTo(op.Value)
		_ = op.Finish()
	}
	p.unflushed = unflushed{}
	return j.storeRowsLocked(batch, &p.at)
}

// storeRowsLocked writes a batch of rows, with the position that it brings the volume to.
func (j *Journal) storeRowsLocked(batch *pebble.Batch, at *routers.Position) error {
	j.pending.stored.addBatch(batch)
	j.pending.storedIndex = at.Index
	position, err := appendPosition(nil, at)
	return errors.Join(err, batch.Set(positionKey, position, nil), j.db.Apply(batch, pebble.NoSync))
}
