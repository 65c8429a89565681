package keydir

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/hashtable"
)

// Keyspace returns the live record counts of each non-empty database, in database order. It covers only the
// given set of partitions (see wire.CountsPartition), and omits the records that a schedule has found expired.
func (d *Directory) Keyspace(partitions []byte) (list []wire.Keyspace) {
	for p := range kv.Partition(kv.Partitions) {
		if len(d.parts[p]) == 0 || !wire.CountsPartition(partitions, p) {
			continue
		}
		for i := range d.parts[p] {
			t := &d.parts[p][i]
			at, found := slices.BinarySearchFunc(list, t.db, func(k wire.Keyspace, db kv.DB) int { return int(k.DB) - int(db) })
			if !found {
				list = slices.Insert(list, at, wire.Keyspace{DB: t.db})
			}
			if list[at].Add(&t.keyspace); t.schedule != nil {
				list[at].Subtract(&t.schedule.expired)
			}
		}
	}
	return slices.DeleteFunc(list, func(k wire.Keyspace) bool { return k.Keys == 0 })
}

// HasCollections reports whether a database has a live record in the partition whose type is not kv.TypeString.
func (d *Directory) HasCollections(p kv.Partition, db kv.DB) bool {
	t := d.table(p, db)
	return t != nil && t.collections > 0
}

// updateCounts adds a record to the table's counters (n = 1) or subtracts it (n = -1).
func (t *table) updateCounts(hash kv.Hash, key []byte, h kv.Head, n int64) {
	if h.Kind != kv.Live {
		t.tombstones += n
		return
	}
	if h.Type != kv.TypeString {
		t.collections += n
	}
	if t.keyspace.Count(len(key), &h, n); h.Expiry != 0 {
		t.earliestExpiry = min(t.earliestExpiry, h.Expiry)
		t.updateSchedule(hashtable.TagOf(hash), len(key), &h, n)
	}
}
