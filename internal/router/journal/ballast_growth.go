package journal

import "time"

// With Options.GrowBallast, the ballast starts at the size that the smallest memtable needs. Its guarantee
// holds at every size, because the committer flushes a memtable before it outgrows what the ballast covers.
// The ballast grows when those flushes are frequent, or when one batch needs more.

// growthInterval is the time between two early flushes below which the ballast doubles.
const growthInterval = 10 * time.Second

// earlyFlush is the committer's state for those flushes.
type earlyFlush struct {
	at      time.Time // of the latest one
	written int64     // bytes since then
}

// coverBatch prepares for writing a batch of the given bytes.
func (j *Journal) coverBatch(bytes int64) error {
	r, f := j.ballast, &j.earlyFlush
	if r.isPartial() && bytes > r.covered.Load() {
		r.wanted.Store(bytes)
		r.refill()
	}
	f.written += bytes
	if !r.isPartial() || f.written <= r.covered.Load() {
		return nil
	}
	if time.Since(f.at) < growthInterval {
		r.wanted.Store(2 * r.covered.Load()) // CheckCapacity writes it, so that no commit waits
	}
	*f = earlyFlush{at: time.Now(), written: bytes}
	return j.db.Flush()
}

// isPartial reports whether the ballast is too small for full memtables.
func (r *ballastFS) isPartial() bool { return r.covered.Load() < r.memTable }

// sizeFor returns the ballast that memtables of the given bytes need.
func (r *ballastFS) sizeFor(memTable int64) int64 {
	return min(ballastTables*memTable+probeBytes, r.maxSize)
}

// coverLocked sets the target for memtables of the given bytes.
func (r *ballastFS) coverLocked(memTable int64) {
	r.covered.Store(memTable)
	r.target = r.sizeFor(memTable)
	r.compactionQuota = r.target * spareTables / ballastTables
}

// startSmall lowers the target to the size of the existing file, or to the minimum.
func (r *ballastFS) startSmall() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.coverLocked(min(r.memTable, max(minMemTable, (r.size-probeBytes)/ballastTables)))
}

// raiseTargetLocked grows the ballast as the committer wants, if twice its size would remain free. It returns
// the bytes added.
func (r *ballastFS) raiseTargetLocked(free int64) (grown int64) {
	memTable := min(r.wanted.Load(), r.memTable)
	size := r.sizeFor(memTable)
	if memTable <= r.covered.Load() || (free+r.size)/3 < size {
		return 0
	}
	grown = r.growLocked(size - r.size)
	if r.size >= size {
		r.coverLocked(memTable)
	}
	return grown
}

// Preallocate implements vfs.File. Pebble would allocate each WAL for a full memtable.
func (f *ballastFile) Preallocate(offset, length int64) error {
	if f.ballast.isPartial() {
		length = min(length, f.ballast.covered.Load())
	}
	return f.File.Preallocate(offset, length)
}
