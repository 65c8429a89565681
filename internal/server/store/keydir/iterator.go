package keydir

import (
	"github.com/distributedstorage/ds/internal/kv"
)

// Iterator walks the entries of a partition in the order database, hash, key. A Put or a Remove ends
// its validity.
type Iterator struct {
	tables []table // the current one first
	at     int     // the current cell of it
}

// Seek is an iterator that stands before the first entry after the cursor, or, if the cursor's
// key is empty, at or after its hash.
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
			at-- // this entry is the first; the empty key is one as well
		}
		it.at = at
	}
	return it
}

// Next moves to the next entry; false if there is none.
func (it *Iterator) Next() bool {
	for len(it.tables) > 0 {
		cells := it.tables[0].Cells
		for it.at++; it.at < len(cells); it.at++ {
			if cells[it.at] != 0 {
				return true
			}
		}
		it.tables, it.at = it.tables[1:], -1
	}
	return false
}

func (it *Iterator) record() record { return it.tables[0].record(it.tables[0].Cells[it.at]) }

// DB is the database of the current entry.
func (it *Iterator) DB() kv.DB { return it.tables[0].db }

// Key is the key of the current entry. It stays as it is, whatever becomes of the entry.
func (it *Iterator) Key() []byte { return it.record().key() }

// Head is the head of the current entry.
func (it *Iterator) Head() kv.Head { return it.record().head() }

// At is where the value of the current entry lies.
func (it *Iterator) At() Place { return it.record().place() }
