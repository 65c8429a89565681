package keydir

import (
	"github.com/distributedstorage/ds/internal/kv"
)

// Iterator walks the entries of a partition, ordered by database, hash and key. Put and Remove invalidate
// it.
type Iterator struct {
	tables []table // remaining tables, starting with the current one
	at     int     // current slot in tables[0]
}

// Seek returns an iterator positioned before the first entry after the cursor. If the cursor's key is
// empty, entries with the cursor's hash are included.
func (d *Directory) Seek(p kv.Partition, after kv.Cursor) Iterator {
	it := Iterator{tables: d.parts[p], at: -1}
	for len(it.tables) > 0 && it.tables[0].db < after.DB {
		it.tables = it.tables[1:]
	}
	if len(it.tables) == 0 || it.tables[0].db > after.DB {
		return it
	}
	switch from := after.Hash.Partition(); {
	case from > p:
		it.tables = it.tables[1:]
	case from == p:
		at, found := it.tables[0].find(after.Hash, after.Key)
		if !found || len(after.Key) == 0 && kv.HashKey(after.DB, nil) >= after.Hash {
			at-- // include this entry, which may be the empty key
		}
		it.at = at
	}
	return it
}

// Next advances to the next entry, and reports whether there is one.
func (it *Iterator) Next() bool {
	for len(it.tables) > 0 {
		slots := it.tables[0].Slots
		for it.at++; it.at < len(slots); it.at++ {
			if slots[it.at] != 0 {
				return true
			}
		}
		it.tables, it.at = it.tables[1:], -1
	}
	return false
}

func (it *Iterator) record() record { return it.tables[0].record(it.tables[0].Slots[it.at]) }

// DB returns the database of the current entry.
func (it *Iterator) DB() kv.DB { return it.tables[0].db }

// Key returns the key of the current entry. The bytes stay valid even if the entry changes.
func (it *Iterator) Key() []byte { return it.record().key() }

// Head returns the head of the current entry.
func (it *Iterator) Head() kv.Head { return it.record().head() }

// At returns the value location of the current entry.
func (it *Iterator) At() Location { return it.record().location() }
