package keydir

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
)

// EarliestExpiry returns a lower bound, in Unix milliseconds, on the expiry of the partition's records. It
// is 0 if there are tombstones, and math.MaxInt64 if no record expires. The bound is not tight if the
// record that expired first has been replaced.
func (d *Directory) EarliestExpiry(p kv.Partition) int64 {
	earliest := int64(math.MaxInt64)
	for i := range d.parts[p] {
		t := &d.parts[p][i]
		if t.tombstones > 0 {
			return 0
		}
		earliest = min(earliest, t.earliestExpiry)
	}
	return earliest
}

// Compact releases the memory of a table's removed records if they are many, so that Size stays close to the truth.
// It invalidates iterators.
func (d *Directory) Compact(p kv.Partition, db kv.DB) {
	if t := d.table(p, db); t != nil && t.dead > t.size/slackDivisor {
		t.Resize(t.count)
		t.compact(0)
	}
}

// Shrink compacts a table and makes its EarliestExpiry exact. Call it after removing
// records in bulk. It invalidates iterators.
func (d *Directory) Shrink(p kv.Partition, db kv.DB) {
	t := d.table(p, db)
	if t == nil {
		return
	}
	d.Compact(p, db)
	if s := t.schedule; s != nil {
		t.rebuildSchedule(s.counted, s.listsAll)
	} else {
		t.rebuildSchedule(math.MinInt64, false)
	}
}
