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
	rows        map[string][]byte // nil deletes a row; keys and values point into log entries, which are immutable
	at          routers.Position  // of the latest step
	bytes       int               // size of the steps since the last flush; 0 if there are none
	stored      hintFilter
	storedIndex uint64 // a lower bound of the position in Pebble
}

// pendingOverhead is about the memory of one row in the map, or of one log entry beside its data.
const pendingOverhead = 96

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

// deferStepLocked applies a deferrable step to the pending rows. It flushes them once they take half as much
// memory as a memtable.
func (j *Journal) deferStepLocked(step []byte, at routers.Position) error {
	p := &j.pending
	if p.rows == nil {
		p.rows = map[string][]byte{}
	}
	for r := batchrepr.Read(step); len(r) > 0; {
		kind, key, value, _, _ := r.Next()
		name := unsafe.String(&key[0], len(key))
		switch {
		case kind == pebble.InternalKeyKindSet:
			p.rows[name] = value // not nil, even if it is empty
		case !p.stored.mayContain(key), p.rows[name] != nil && !p.stored.recheckKey(j.db, key):
			delete(p.rows, name)
		default:
			p.rows[name] = nil
		}
	}
	p.at, p.bytes = at, p.bytes+len(step)+pendingOverhead
	if p.bytes+len(p.rows)*pendingOverhead < int(j.memTable/2) {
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
	batch := j.db.NewBatch()
	defer batch.Close()
	for key, value := range p.rows {
		if value == nil {
			_ = batch.Delete([]byte(key), nil) // fails only for indexed batches
		} else {
			_ = batch.Set([]byte(key), value, nil)
		}
	}
	p.rows, p.bytes = nil, 0
	return j.storeRowsLocked(batch, &p.at)
}

// storeRowsLocked writes a batch of rows, with the position that it brings the volume to.
func (j *Journal) storeRowsLocked(batch *pebble.Batch, at *routers.Position) error {
	j.pending.stored.addBatch(batch)
	j.pending.storedIndex = at.Index
	position, err := appendPosition(nil, at)
	return errors.Join(err, batch.Set(positionKey, position, nil), j.db.Apply(batch, pebble.NoSync))
}
