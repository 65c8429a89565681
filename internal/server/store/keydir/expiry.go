package keydir

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store/hashtable"
)

// sparse is how many cells a table may have for each record before it is made anew: what was
// removed gives its memory back.
const sparse = 4

// Soonest is a time, in Unix milliseconds, before which no record of the partition expires. It is 0
// if there are deletes, and math.MaxInt64 if nothing expires. It may be too early: the record that
// was the first to expire may have been replaced.
func (d *Directory) Soonest(p kv.Partition) int64 {
	soonest := int64(math.MaxInt64)
	for i := range d.parts[p] {
		t := &d.parts[p][i]
		if t.deletes > 0 {
			return 0
		}
		soonest = min(soonest, t.soonest)
	}
	return soonest
}

// Tidy is called after records of a database were removed from a partition. It makes Soonest exact
// again for them, and gives back the memory of many. Iterators are not valid after it.
func (d *Directory) Tidy(p kv.Partition, db kv.DB) {
	t := d.table(p, db)
	if t == nil {
		return
	}
	if len(t.Cells) > sparse*(t.count+hashtable.Tail) {
		t.Spread(t.count)
		t.compact(0)
	}
	t.soonest = math.MaxInt64
	for _, c := range t.Cells {
		if c != 0 {
			if r := t.record(c); r.kind() == kv.Live && r.expiry() != 0 {
				t.soonest = min(t.soonest, r.expiry())
			}
		}
	}
}
