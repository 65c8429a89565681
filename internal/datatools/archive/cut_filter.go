package archive

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv/changes"
)

const (
	// idleMillis is the longest time between two stored cuts.
	idleMillis = 20_000
	// flushBurst cuts before flushes are stored at once, and then one for each flushMillis.
	flushBurst, flushMillis = 20, 1000
)

// cutFilter decides which cuts of one stream become segments. The records of the others go into the next
// segment.
type cutFilter struct {
	stored  *changes.Cut // the last one; nil at first
	skipped *changes.Cut // the last one since then, or nil
	changed bool         // the state may differ from that at the stored cut
	flushAt int64        // the time up to which the budget for flushes is spent
}

// admit reports whether to store a cut, to which it adds the libraries and deletions of skipped ones.
// paceMillis is the least time between ordinary segments.
func (f *cutFilter) admit(cut *changes.Cut, paceMillis int64, force bool) bool {
	if f.skipped != nil && cut.Flags&changes.HasLibraries == 0 {
		cut.Flags, cut.Libraries = cut.Flags|f.skipped.Flags&changes.HasLibraries, f.skipped.Libraries
	}
	if f.skipped != nil {
		cut.Deleted = addCounts(cut.Deleted, f.skipped.Deleted)
	}
	f.changed = f.changed || f.stored == nil || cut.Last != f.stored.Last ||
		cut.Flags&changes.HasLibraries != 0 || !slices.Equal(cut.Databases, f.stored.Databases)
	if f.skipped = cut; !force && !f.isDue(cut, paceMillis) {
		return false
	}
	if cut.Flags&changes.BeforeFlush != 0 {
		f.flushAt = max(f.flushAt, cut.Time-flushBurst*flushMillis) + max(flushMillis, paceMillis)
	}
	f.stored, f.skipped, f.changed = cut, nil, false
	return true
}

func addCounts(a, b []uint64) []uint64 {
	sums := make([]uint64, max(len(a), len(b)))
	copy(sums, a)
	for i, n := range b {
		sums[i] += n
	}
	return sums
}

func (f *cutFilter) isDue(cut *changes.Cut, paceMillis int64) bool {
	switch {
	case f.stored == nil, cut.Flags&(changes.BeginsBase|changes.EndsBase) != 0:
		return true
	case (cut.Flags^f.stored.Flags)&changes.Complete != 0, cut.Time-f.stored.Time >= idleMillis:
		return true
	case cut.Flags&changes.BeforeFlush != 0:
		return f.flushAt < cut.Time
	}
	return f.changed && cut.Time-f.stored.Time >= paceMillis
}

// idlePoint returns the last skipped cut if it is a restore point, and nothing has changed since the stored
// one.
func (f *cutFilter) idlePoint() *changes.Cut {
	if f.changed || f.skipped == nil || f.skipped.Flags&changes.Complete == 0 {
		return nil
	}
	return f.skipped
}
