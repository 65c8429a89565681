package keydir

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/hashtable"
)

// Directory maps keys to heads, and keeps the digests and totals of what it holds. The zero value
// is empty. It is not safe for use by several goroutines.
//
// Invariants:
//  1. The tables of a partition are sorted by database, and none is empty.
//  2. The cells of a table are sorted by hash, then key. Between a record's cell and the one that its
//     tag chooses is no free one.
//  3. digests[p] is the digest of the heads held in p, live the number of live ones in all, sum the
//     sum of all digests.
type Directory struct {
	Clock uint32 // seconds, for Use

	parts   [kv.Partitions][]table
	digests [kv.Partitions]digest.Digest
	sum     uint64
	live    uint64
	size    int64
	highest kv.Version
	lsn     replica.LSN // the highest
	touched uint64      // makes sure that Touch reads
	draw    uint64      // the latest random number: see use.go
}

// Entry is what the directory knows of a record.
type Entry struct {
	Head kv.Head
	// LSN is of the batch that wrote it. Its lower 32 bits are kept: of what was written four
	// billion batches ago it is too high, but not above the latest.
	LSN    replica.LSN
	At     Place
	Rotten bool // its value was found damaged
}

// Place is where a value lies, as the store tells it: in which of its files, and where in that one.
type Place struct {
	Segment uint16
	Offset  uint32
}

func (d *Directory) table(p kv.Partition, db kv.DB) *table {
	tables := d.parts[p]
	for i := range tables {
		if tables[i].db == db {
			return &tables[i]
		}
	}
	return nil
}

// lookup gives the record of a key; nil if it has none.
func (d *Directory) lookup(db kv.DB, hash kv.Hash, key []byte) record {
	if t := d.table(hash.Partition(), db); t != nil {
		if i, found := t.find(hash, key); found {
			return t.record(t.Cells[i])
		}
	}
	return nil
}

// Get is the entry of a key; false if it has none.
func (d *Directory) Get(db kv.DB, hash kv.Hash, key []byte) (Entry, bool) {
	return d.entry(d.lookup(db, hash, key))
}

func (d *Directory) entry(r record) (Entry, bool) {
	if r == nil {
		return Entry{}, false
	}
	lsn := d.lsn - replica.LSN(uint32(d.lsn)-r.lsn())
	return Entry{Head: r.head(), LSN: lsn, At: r.place(), Rotten: r.rotten()}, true
}

// Touch reads the memory in which the entries of some keys are. That is most of what Get costs, and
// takes little longer for many keys than for one: no read has to wait for the one before.
func (d *Directory) Touch(keys []replica.Touched) {
	for _, k := range keys {
		if t := d.table(k.Hash.Partition(), k.DB); t != nil {
			d.touched += t.touch(hashtable.TagOf(k.Hash))
		}
	}
	for _, k := range keys {
		if t := d.table(k.Hash.Partition(), k.DB); t != nil {
			d.touched += t.near(hashtable.TagOf(k.Hash)).touch()
		}
	}
}

// Near is where the value of a key lies, or that of another one with much the same hash.
func (d *Directory) Near(db kv.DB, hash kv.Hash) (at Place) {
	if t := d.table(hash.Partition(), db); t != nil {
		if r := t.near(hashtable.TagOf(hash)); r != nil {
			at = r.place()
		}
	}
	return at
}

// Reserve makes room for the cells of so many more records of a database in a partition. Records that come
// in the order of their hashes need it: in a smaller table all of them choose the first cells.
func (d *Directory) Reserve(db kv.DB, p kv.Partition, records int) {
	t := d.table(p, db)
	if t == nil {
		t = d.addTable(p, db)
	}
	t.Spread(t.count + records)
}

// Put sets the head of a key, which is copied, and where its value lies. The record is no longer
// rotten.
func (d *Directory) Put(db kv.DB, hash kv.Hash, key []byte, head kv.Head, lsn replica.LSN, at Place) {
	p := hash.Partition()
	t := d.table(p, db)
	if t == nil {
		t = d.addTable(p, db)
	}
	i, found := t.find(hash, key)
	used := kv.Used{Often: newOften - 1}
	if found {
		used = d.usedOf(t.record(t.Cells[i]))
		d.countOut(t, hash, key, t.record(t.Cells[i]).head())
		if head.Expiry != 0 && !t.record(t.Cells[i]).expires() {
			t.expand(i)
		}
	} else {
		i = t.insert(i, hash, key, head.Expiry != 0)
		d.size += SizeOf(key)
	}
	t.record(t.Cells[i]).set(head, uint32(lsn), at)
	d.noteUse(t.record(t.Cells[i]), used)
	d.lsn = max(d.lsn, lsn)
	before := d.digests[p].Sum
	d.digests[p].Add(db, hash, head)
	d.sum += d.digests[p].Sum - before
	if head.Kind == kv.Live {
		d.live++
	}
	t.tally(key, head, 1)
	if d.highest.Less(head.Version) {
		d.highest = head.Version
	}
}

func (d *Directory) addTable(p kv.Partition, db kv.DB) *table {
	at, _ := slices.BinarySearchFunc(d.parts[p], db, func(t table, db kv.DB) int { return int(t.db) - int(db) })
	d.parts[p] = slices.Insert(d.parts[p], at, newTable(db))
	return &d.parts[p][at]
}

func (d *Directory) countOut(t *table, hash kv.Hash, key []byte, head kv.Head) {
	of := &d.digests[hash.Partition()]
	before := of.Sum
	of.Remove(t.db, hash, head)
	d.sum += of.Sum - before
	t.tally(key, head, -1)
	if head.Kind == kv.Live {
		d.live--
	}
}

// Remove takes a key out, and reports whether it was there. Keys that an Iterator gave stay valid
// until the next Put, also that of the removed entry.
func (d *Directory) Remove(db kv.DB, hash kv.Hash, key []byte) bool {
	p := hash.Partition()
	t := d.table(p, db)
	if t == nil {
		return false
	}
	i, found := t.find(hash, key)
	if !found {
		return false
	}
	d.countOut(t, hash, key, t.record(t.Cells[i]).head())
	d.size -= SizeOf(key)
	if t.takeOut(i); t.count == 0 {
		d.parts[p] = slices.DeleteFunc(d.parts[p], func(o table) bool { return o.db == db })
	}
	return true
}

// Mark remembers whether a record is rotten; false if there is no such record.
func (d *Directory) Mark(db kv.DB, hash kv.Hash, key []byte, rotten bool) bool {
	r := d.lookup(db, hash, key)
	if r != nil {
		r.rot(rotten)
	}
	return r != nil
}

// Move notes that the value of a key, which has a record, lies somewhere else now.
func (d *Directory) Move(db kv.DB, hash kv.Hash, key []byte, to Place) {
	d.lookup(db, hash, key).move(to)
}

// Databases is those that have records in a partition.
func (d *Directory) Databases(p kv.Partition) (list []kv.DB) {
	for i := range d.parts[p] {
		list = append(list, d.parts[p][i].db)
	}
	return list
}

// Count is the number of records of a database in a partition.
func (d *Directory) Count(p kv.Partition, db kv.DB) int {
	if t := d.table(p, db); t != nil {
		return t.count
	}
	return 0
}

// Digest is the digest of a partition.
func (d *Directory) Digest(p kv.Partition) digest.Digest { return d.digests[p] }

// Sum is that of the digests of all partitions.
func (d *Directory) Sum() uint64 { return d.sum }

// Live is the number of live records.
func (d *Directory) Live() uint64 { return d.live }

// Size is about the memory that the records take, in bytes. Places that are free again do not
// count.
func (d *Directory) Size() int64 { return d.size }

// KeyOverhead is the memory that a key takes beside its own bytes: the rest of its record, a share
// of the cells, and of the room that is kept for more.
const KeyOverhead = 52

// SizeOf is the part of Size that a key has.
func SizeOf(key []byte) int64 { return KeyOverhead + int64(len(key)) }

// Highest is the highest version that was ever held.
func (d *Directory) Highest() kv.Version { return d.highest }

// Settle makes Highest that of the records which are held now. It is called when a volume was
// opened.
func (d *Directory) Settle() {
	d.highest = kv.Version{}
	for p := range kv.Partition(kv.Partitions) {
		for it := d.Seek(p, kv.Cursor{Hash: p.First()}); it.Next(); {
			if v := it.Head().Version; d.highest.Less(v) {
				d.highest = v
			}
		}
	}
}
