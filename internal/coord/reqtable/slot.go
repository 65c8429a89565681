package reqtable

import (
	"encoding/binary"
	"iter"
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Copies is a set of a partition's replicas. Bit i is replica i, whose server placement.Places names.
type Copies uint8

// Has reports whether the replica is in the set.
func (s Copies) Has(copy int) bool { return s>>copy&1 == 1 }

// Count returns the number of replicas in the set.
func (s Copies) Count() int { return bits.OnesCount8(uint8(s)) }

// First returns the lowest replica in the set, or -1 if it is empty.
func (s Copies) First() int {
	if s == 0 {
		return -1
	}
	return bits.TrailingZeros8(uint8(s))
}

// All iterates over the replicas in the set.
func (s Copies) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for ; s != 0; s &= s - 1 {
			if !yield(bits.TrailingZeros8(uint8(s))) {
				return
			}
		}
	}
}

// Slot is an unpacked view of one entry. Modify the entry with Table's setters, which update the slot too.
type Slot struct {
	Hash   kv.Hash
	Head   kv.Head // the newest version that was acknowledged or is being written
	DB     kv.DB
	Owed   Copies // replicas that lack Head, or may lack it
	Acked  Copies // replicas that have acknowledged Head or something newer
	Record bool   // the journal has the value
	Busy   bool   // early correction is sending the record

	key []byte // in the arena
	at  uint32 // arena offset
	gen uint32 // partition.gen when it was unpacked
}

// The layout of an entry in the arena, little-endian:
//
//	0  u64 version: Seq
//	8  u16 version: Router
//	10 u64 checksum
//	18 u32 length of the value, below its type
//	22 u16 state: see below
//	24 u16 database
//	26 uvarint length of the key
//	.. i64 expiry, only with flagExpiry
//	.. the key
//
// The hash is not stored. It is computed from the key when it is needed.
const (
	offRouter   = 8
	offChecksum = 10
	offLength   = 18
	offState    = 22
	offDB       = 24
	offKeyLen   = 26

	typeShift = 32 - kv.TypeBits
)

// Bits of the state field.
const (
	kindMask   = 3 // kv.Kind
	flagRecord = 1 << 2
	flagBusy   = 1 << 3
	flagExpiry = 1 << 4
	flagUsed   = 1 << 5                          // cleared when the entry is removed
	owedShift  = 6                               // first bit of Owed
	ackedShift = owedShift + placement.MaxCopies // first bit of Acked
	copiesMask = 1<<placement.MaxCopies - 1
)

const _ = uint16(copiesMask << ackedShift) // does not compile if the state needs more than 16 bits

var le = binary.LittleEndian

// packedSize returns an entry's length in the arena, in bytes.
func packedSize(keyLen int, expiry int64) int {
	n := offKeyLen + 1 + keyLen
	for l := keyLen; l >= 0x80; l >>= 7 {
		n++
	}
	if expiry != 0 {
		n += 8
	}
	return n
}

// state packs the entry's state field.
func (s *Slot) state() uint16 {
	f := uint16(s.Head.Kind)&kindMask | flagUsed | uint16(s.Owed)<<owedShift | uint16(s.Acked)<<ackedShift
	if s.Record {
		f |= flagRecord
	}
	if s.Busy {
		f |= flagBusy
	}
	if s.Head.Expiry != 0 {
		f |= flagExpiry
	}
	return f
}

// pack appends the packed entry to dst.
func (s *Slot) pack(dst, key []byte) []byte {
	dst = le.AppendUint64(dst, s.Head.Version.Seq)
	dst = le.AppendUint16(dst, s.Head.Version.Router)
	dst = le.AppendUint64(dst, s.Head.Checksum)
	dst = le.AppendUint32(dst, s.Head.Length|uint32(s.Head.Type)<<typeShift)
	dst = le.AppendUint16(dst, s.state())
	dst = le.AppendUint16(dst, uint16(s.DB))
	dst = binary.AppendUvarint(dst, uint64(len(key)))
	if s.Head.Expiry != 0 {
		dst = le.AppendUint64(dst, uint64(s.Head.Expiry))
	}
	return append(dst, key...)
}

// keyOf returns the key of the entry at the beginning of b, and where the entry ends.
func keyOf(b []byte) (key []byte, end int) {
	n, size := int(b[offKeyLen]), 1
	if n >= 0x80 {
		v, s := binary.Uvarint(b[offKeyLen:])
		n, size = int(v), s
	}
	from := offKeyLen + size
	if stateOf(b)&flagExpiry != 0 {
		from += 8
	}
	return b[from : from+n : from+n], from + n
}

func stateOf(b []byte) uint16 { return le.Uint16(b[offState:]) }

func dbOf(b []byte) kv.DB { return kv.DB(le.Uint16(b[offDB:])) }

// unpack sets s to the entry at an arena offset. The caller sets gen.
func (s *Slot) unpack(arena []byte, at uint32, hash kv.Hash) {
	b := arena[at:]
	f := stateOf(b)
	key, end := keyOf(b)
	length := le.Uint32(b[offLength:])
	*s = Slot{
		Hash: hash, DB: dbOf(b), Owed: Copies(f >> owedShift & copiesMask), Acked: Copies(f >> ackedShift & copiesMask),
		Record: f&flagRecord != 0, Busy: f&flagBusy != 0, key: key, at: at,
		Head: kv.Head{
			Version:  kv.Version{Seq: le.Uint64(b), Router: le.Uint16(b[offRouter:])},
			Checksum: le.Uint64(b[offChecksum:]), Length: length & (1<<typeShift - 1),
			Kind: kv.Kind(f & kindMask), Type: kv.Type(length >> typeShift),
		},
	}
	if f&flagExpiry != 0 {
		s.Head.Expiry = int64(le.Uint64(b[end-len(key)-8:]))
	}
}
