package keydir

import "github.com/distributedstorage/ds/internal/kv"

// A record remembers its latest use in 24 bits, and how often it is used in 8. A use is a read of a
// client, or a write. The time is in seconds: a key that was not used for half a year looks young
// again. Both are as Redis has them.
//
// How often a key is used is on a logarithmic scale: the higher it is, the less likely the next use
// adds one. It loses one for each minute without a use.
const (
	oftenBits = 8
	oftenMost = 1<<oftenBits - 1
	idleMost  = 1<<(32-oftenBits) - 1
	// newOften is what a new key begins with, so that it does not go at once.
	newOften = 5
	// rarer is by how much a step above newOften makes the next one less likely.
	rarer = 10
)

// Use is Get, and how the record is used. counts says that this is a use itself.
func (d *Directory) Use(db kv.DB, hash kv.Hash, key []byte, counts bool) (e Entry, u kv.Used) {
	r := d.lookup(db, hash, key)
	if r == nil {
		return e, u
	}
	if u = d.usedOf(r); counts {
		u = d.noteUse(r, u)
	}
	e, _ = d.entry(r)
	return e, u
}

func (d *Directory) usedOf(r record) kv.Used {
	used := le.Uint32(r[usedAt:])
	idle, often := (d.Clock-used>>oftenBits)&idleMost, used&oftenMost
	return kv.Used{Idle: idle, Often: uint8(often - min(often, idle/60))}
}

// noteUse notes a use of a record that was used like this before, and returns how it is used now.
func (d *Directory) noteUse(r record, u kv.Used) kv.Used {
	d.draw = d.draw*6364136223846793005 + 1442695040888963407 // the higher half is as good as random
	draw, often := uint32(d.draw>>32), uint32(u.Often)
	if often < oftenMost && draw%((max(often, newOften)-newOften)*rarer+1) == 0 {
		often++
	}
	le.PutUint32(r[usedAt:], d.Clock<<oftenBits|often)
	return kv.Used{Often: uint8(often)}
}
