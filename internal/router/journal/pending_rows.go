package journal

import (
	"bytes"
	"errors"
	"math"
	"sync"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/distributedstorage/ds/internal/coord/rows"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
)

// pendingRows buffers the hints of a raft member's applied steps. A transaction's hints are deleted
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
	rows        map[string]pendingRow
	bytes       int // size of the steps, without the data of joined ones; 0 if there are no steps
	joinedBytes int // size of the joined steps
	pinnedBytes int // the part of joinedBytes that rows point into
}

// pendingRow is the latest change of a row. Its key and value point into a log entry, which is immutable, or
// into a joined step.
type pendingRow struct {
	value  []byte // nil deletes the row
	joined *joinedStep
}

// joinedStep is the copy of a step of several chunks. Its memory is free once no row points into it.
type joinedStep struct{ bytes, rows int }

// setRow replaces the change of a row.
func (u *unflushed) setRow(name string, row pendingRow) {
	u.addPins(u.rows[name].joined, -1)
	u.addPins(row.joined, +1)
	u.rows[name] = row
}

// dropRow forgets the change of a row.
func (u *unflushed) dropRow(name string) {
	u.addPins(u.rows[name].joined, -1)
	delete(u.rows, name)
}

// addPins changes the number of rows that point into s, which may be nil.
func (u *unflushed) addPins(s *joinedStep, rows int) {
	if s == nil {
		return
	}
	if s.rows == 0 {
		u.pinnedBytes += s.bytes
	}
	if s.rows += rows; s.rows == 0 {
		u.pinnedBytes -= s.bytes
	}
}

// needsFlush reports whether the steps take too much memory, now or when a restart loads them from the log.
func (u *unflushed) needsFlush(memTable int) bool {
	return u.bytes+len(u.rows)*pendingOverhead >= memTable/2 || u.pinnedBytes > memTable ||
		u.joinedBytes > maxReplayedTables*memTable
}

// pendingOverhead is about the memory of one row in the map, or of one log entry beside its data.
const pendingOverhead = 96

// maxReplayedTables limits the joined steps that a restart applies again, in memtables.
const maxReplayedTables = 4

// isDeferrable reports whether a valid step changes only single hints, group rows and the servers' apply sequences.
func isDeferrable(step []byte) bool {
	for r := batchrepr.Read(step); len(r) > 0; {
		kind, key, _, ok, _ := r.Next()
		if !ok || kind != pebble.InternalKeyKindSet && kind != pebble.InternalKeyKindDelete {
			return false
		}
		if !isHint(key) && !isGroupRow(key) && !bytes.HasPrefix(key, []byte{corePrefix, rows.AppliedRows}) {
			return false
		}
	}
	return len(step) > batchrepr.HeaderLen
}

// deferStepLocked applies a deferrable step, which has the bytes of a.Step, to the pending rows.
func (j *Journal) deferStepLocked(a *routers.Applied, step []byte) error {
	p := &j.pending
	if p.rows == nil {
		p.rows = map[string]pendingRow{}
	}
	var joined *joinedStep
	if len(a.Step) > 1 {
		joined = &joinedStep{bytes: len(step)}
		p.joinedBytes += len(step)
	} else {
		p.bytes += len(step)
	}
	for r := batchrepr.Read(step); len(r) > 0; {
		kind, key, value, _, _ := r.Next()
		name := unsafe.String(&key[0], len(key))
		switch {
		case kind == pebble.InternalKeyKindSet:
			p.setRow(name, pendingRow{value, joined}) // not nil, even if it is empty
		case !p.stored.mayContain(key), p.rows[name].value != nil && !p.stored.recheckKey(j.db, key):
			p.dropRow(name)
		default:
			p.setRow(name, pendingRow{nil, joined})
		}
	}
	p.at, p.bytes = a.At, p.bytes+pendingOverhead
	if !p.needsFlush(int(j.memTable)) {
		return nil
	}
	return j.flushPendingLocked()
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
	batch := j.db.NewBatchWithSize(p.pinnedBytes + p.bytes)
	defer batch.Close()
	for key, row := range p.rows {
		if row.value == nil {
			_ = batch.Delete([]byte(key), nil) // fails only for indexed batches
		} else {
			_ = batch.Set([]byte(key), row.value, nil)
		}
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
