package keydir

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/hashtable"
)

const (
	// spare is the part of what records take that is made free when there is no room for another. As much
	// may be taken by records that are not needed.
	spare = 8
	// chunkSize is how much of the records lies in one piece, in bytes. Where there are several, a table
	// grows without copying any.
	chunkSize = 1 << chunkBits
	chunkBits = 15
)

// table holds the records of one database in one partition.
type table struct {
	hashtable.Table
	chunks [][]byte // of records, each as record describes, in any order
	db     kv.DB
	count  int
	size   int // bytes in chunks
	dead   int // of them in records that no cell refers to

	keyspace wire.Keyspace // its live records
	deletes  int64         // tombstones
	soonest  int64         // no record expires before, Unix milliseconds
}

func newTable(db kv.DB) table {
	t := table{db: db, soonest: math.MaxInt64}
	t.Spread(0)
	return t
}

func (t *table) record(c hashtable.Cell) record {
	at := c.At()
	return record(t.chunks[at>>chunkBits][at%chunkSize:])
}

// find gives the cell of a key, or where it would have to be.
func (t *table) find(hash kv.Hash, key []byte) (i int, found bool) {
	tag := hashtable.TagOf(hash)
	for i = t.Home(tag); ; i++ {
		c := t.Cells[i]
		switch {
		case c == 0 || c.Tag() > tag:
			return i, false
		case c.Tag() < tag:
			continue
		}
		mine := t.record(c).key()
		if bytes.Equal(mine, key) {
			return i, true
		}
		// The whole hash of a record is computed from its key, which hardly ever is needed.
		if h := kv.HashKey(t.db, mine); h > hash || h == hash && bytes.Compare(mine, key) > 0 {
			return i, false
		}
	}
}

// touch reads the cell that a tag chooses.
func (t *table) touch(tag uint32) uint64 { return uint64(t.Cells[t.Home(tag)]) }

// near gives the first record with a tag; nil if there is none.
func (t *table) near(tag uint32) record {
	if i, found := t.Find(tag); found {
		return t.record(t.Cells[i])
	}
	return nil
}

// insert adds a record for a key that has none, where find says that its cell would have to be, and gives
// that cell.
func (t *table) insert(i int, hash kv.Hash, key []byte, expires bool) int {
	if t.Full(t.count) {
		t.Spread(t.count)
		i, _ = t.find(hash, key)
	}
	t.Insert(i, hashtable.Of(hashtable.TagOf(hash), t.store(key, expires)))
	t.count++
	return i
}

// store adds a record that has its key only.
func (t *table) store(key []byte, expires bool) int {
	need := recordSize(key)
	if !t.fits(need) && (t.size < chunkSize || t.dead > t.size/spare) {
		t.compact(need)
	}
	at := t.room(need, t.size/spare)
	last := &t.chunks[at>>chunkBits]
	*last = appendRecord(*last, key, expires)
	t.size += len(*last) - at%chunkSize
	return at
}

// fits tells that there is room for so many bytes.
func (t *table) fits(need int) bool {
	n := len(t.chunks)
	return n > 0 && len(t.chunks[n-1]) < chunkSize && len(t.chunks[n-1])+need <= cap(t.chunks[n-1])
}

// room is where the next record of so many bytes goes. If there is no room for it, there will be for more.
func (t *table) room(need, more int) int {
	if !t.fits(need) {
		t.chunks = append(t.chunks, slices.Grow([]byte(nil), max(need, min(more, chunkSize))))
	}
	last := len(t.chunks) - 1
	if last > math.MaxUint32>>chunkBits-1 {
		panic("directory: more than 4 GiB of keys in one database of one partition")
	}
	return last<<chunkBits | len(t.chunks[last])
}

// compact copies the records that are in use to new memory, with room for some more.
func (t *table) compact(need int) {
	old := *t
	most := t.size - t.dead
	most += most/spare + 2*need
	t.chunks, t.size, t.dead = nil, 0, 0
	for i, c := range t.Cells {
		if c == 0 {
			continue
		}
		r := old.record(c).whole()
		at := t.room(len(r), most-t.size)
		t.chunks[at>>chunkBits] = append(t.chunks[at>>chunkBits], r...)
		t.size += len(r)
		t.Cells[i] = hashtable.Of(c.Tag(), at)
	}
}

// takeOut takes the record of a cell out.
func (t *table) takeOut(i int) {
	t.dead += len(t.record(t.Cells[i]).whole())
	t.Remove(i)
	t.count--
}

// expand puts a record with room for an expiry in the place of one without, and with its key only.
func (t *table) expand(i int) {
	old := t.record(t.Cells[i]).whole()
	t.Cells[i] = hashtable.Of(t.Cells[i].Tag(), t.store(record(old).key(), true))
	t.dead += len(old)
	copy(t.record(t.Cells[i])[usedAt:fixed], old[usedAt:fixed])
}

// record is the bytes of one, and whatever follows:
//
//	0  u64 sequence of the version   24 u32 offset of the value
//	8  u64 checksum                  28 u16 its segment
//	16 u32 LSN, its low bits         30 u16 router of the version
//	20 u32 length, kind, rotten,     32 u32 when and how often it was used: see use.go
//	       room for an expiry        36 i64 expiry, if there is room for one
//	                                 …  the key's length, as a varint, and the key
type record []byte

const (
	aboutAt = 20
	usedAt  = 32
	fixed   = 36

	// A record has a value's length, its kind and two flags in 32 bits: more than the longest value
	// that a link carries needs.
	lengthBits = 28
	kindBits   = 2
	rottenBit  = 1 << (lengthBits + kindBits)
	expiresBit = rottenBit << 1
)

var le = binary.LittleEndian

func appendRecord(dst, key []byte, expires bool) []byte {
	var head [fixed + 8]byte
	size := fixed
	if expires {
		le.PutUint32(head[aboutAt:], expiresBit)
		size += 8
	}
	dst = binary.AppendUvarint(append(dst, head[:size]...), uint64(len(key)))
	return append(dst, key...)
}

// recordSize is the most that a record of a key takes, in bytes.
func recordSize(key []byte) int { return fixed + 8 + binary.MaxVarintLen32 + len(key) }

// touch reads the record, which may lie in two lines of the cache.
func (r record) touch() uint64 {
	if r == nil {
		return 0
	}
	return uint64(r[0]) + uint64(r[min(fixed+16, len(r)-1)])
}

func (r record) about() uint32 { return le.Uint32(r[aboutAt:]) }

func (r record) length() uint32 { return r.about() & (1<<lengthBits - 1) }

func (r record) kind() kv.Kind { return kv.Kind(r.about() >> lengthBits & (1<<kindBits - 1)) }

func (r record) rotten() bool { return r.about()&rottenBit != 0 }

func (r record) rot(is bool) {
	about := r.about() &^ rottenBit
	if is {
		about |= rottenBit
	}
	le.PutUint32(r[aboutAt:], about)
}

// expires tells whether there is room for an expiry.
func (r record) expires() bool { return r.about()&expiresBit != 0 }

func (r record) expiry() int64 {
	if !r.expires() {
		return 0
	}
	return int64(le.Uint64(r[fixed:]))
}

// keyAt is where the key begins, and its length.
func (r record) keyAt() (at, length int) {
	at = fixed
	if r.expires() {
		at += 8
	}
	if b := r[at]; b < 0x80 {
		return at + 1, int(b)
	}
	long, n := binary.Uvarint(r[at:])
	return at + n, int(long)
}

func (r record) key() []byte {
	at, length := r.keyAt()
	return r[at : at+length : at+length]
}

// whole is the record without what follows.
func (r record) whole() []byte {
	at, length := r.keyAt()
	return r[:at+length]
}

func (r record) head() kv.Head {
	_ = r[fixed-1]
	return kv.Head{
		Version: kv.Version{Seq: le.Uint64(r), Router: le.Uint16(r[30:])},
		Expiry:  r.expiry(), Checksum: le.Uint64(r[8:]), Length: r.length(), Kind: r.kind(),
	}
}

// set writes all but the key. There must be room for the expiry.
func (r record) set(h kv.Head, lsn uint32, at Place) {
	if h.Length >= 1<<lengthBits || h.Kind >= 1<<kindBits {
		panic("directory: a head that no record has")
	}
	_ = r[fixed-1]
	le.PutUint64(r, h.Version.Seq)
	le.PutUint64(r[8:], h.Checksum)
	le.PutUint32(r[16:], lsn)
	room := r.about() & expiresBit
	le.PutUint32(r[aboutAt:], room|h.Length|uint32(h.Kind)<<lengthBits)
	le.PutUint16(r[30:], h.Version.Router)
	if room != 0 {
		le.PutUint64(r[fixed:], uint64(h.Expiry))
	}
	r.move(at)
}

func (r record) lsn() uint32 { return le.Uint32(r[16:]) }

func (r record) place() Place { return Place{Segment: le.Uint16(r[28:]), Offset: le.Uint32(r[24:])} }

func (r record) move(to Place) {
	le.PutUint32(r[24:], to.Offset)
	le.PutUint16(r[28:], to.Segment)
}
