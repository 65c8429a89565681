package valuelog

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// op is what an entry does to the directory, whenever it is read again.
type op byte

const (
	opRecord   op = 1 + iota // a record is what is held of its key; its value is in the frame
	opHead                   // the same, in a listing: its value is in the log already
	opRemove                 // nothing is held of a key
	opFlush                  // nothing of a database up to a version is held
	opForget                 // nothing of a partition that is past is held
	opIdentity               // the volume is this one
	opNext                   // the log, or the listing, goes on in the segment of this generation
	_                        // another compression, which no release has written
	opPacked                 // begins a piece of the listing that is compressed: see pack
	opLayout                 // the copies of the store are where this says, from format 2 on
)

// entry is a step of the log. Which fields it has, its op says.
type entry struct {
	op       op
	db       kv.DB
	key      []byte // of a layout: all of it
	head     kv.Head
	at       position   // of the value, in a listing
	version  kv.Version // of a flush
	part     kv.Partition
	past     kv.GCHorizon
	identity *replica.Identity // hardly any entry has one, and it is long
	next     uint32
}

// encoder encodes the entries of a frame, which entries decodes.
type encoder struct {
	buf  []byte
	last uint64 // Seq of the latest version
}

func (d *encoder) reset() { d.buf, d.last = d.buf[:0], 0 }

func (d *encoder) add(e *entry) {
	dst := append(d.buf, byte(e.op))
	switch e.op {
	case opRecord, opHead:
		dst = appendHead(appendKey(dst, e.db, e.key), e.head, d.last)
		d.last = e.head.Version.Seq
		if e.op == opHead && e.head.Length > 0 {
			dst = binary.AppendUvarint(dst, uint64(e.at))
		}
	case opRemove:
		dst = appendKey(dst, e.db, e.key)
	case opFlush:
		dst = e.version.Append(binary.AppendUvarint(dst, uint64(e.db)))
	case opForget:
		dst = binary.AppendUvarint(dst, uint64(e.part))
		dst = binary.AppendUvarint(dst, e.past.From)
		dst = binary.AppendUvarint(dst, e.past.Through)
		dst = binary.AppendUvarint(dst, uint64(e.past.Expired))
	case opIdentity:
		dst = appendIdentity(dst, e.identity)
	case opNext:
		dst = binary.AppendUvarint(dst, uint64(e.next))
	case opLayout:
		dst = append(binary.AppendUvarint(dst, uint64(len(e.key))), e.key...)
	}
	d.buf = dst
}

// entryMost is more than an entry takes beside its key.
const entryMost = 128

func appendKey(dst []byte, db kv.DB, key []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(db))
	return append(binary.AppendUvarint(dst, uint64(len(key))), key...)
}

// longest is the length of a value above which it is none.
const longest = wire.MaxValue

// These are added to the kind of a head.
const (
	hasExpiry = 0x80
	isNear    = 0x40 // instead of Seq there is how far it is from the last one
)

// near is how far two versions may be apart for that to be shorter.
const near = 1 << 40

// appendHead is shorter than kv.Head.Append: most records never expire, are not long, and were made
// right after the one before.
func appendHead(dst []byte, h kv.Head, last uint64) []byte {
	kind, step := byte(h.Kind), int64(h.Version.Seq-last)
	if h.Expiry != 0 {
		kind |= hasExpiry
	}
	if -near < step && step < near {
		dst = binary.AppendVarint(append(dst, kind|isNear), step)
	} else {
		dst = binary.LittleEndian.AppendUint64(append(dst, kind), h.Version.Seq)
	}
	dst = binary.LittleEndian.AppendUint64(dst, h.Checksum)
	dst = binary.AppendUvarint(dst, uint64(h.Version.Router))
	dst = binary.AppendUvarint(dst, uint64(h.Length))
	if h.Expiry != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(h.Expiry))
	}
	return dst
}

// entries decodes what an encoder wrote. Their checksum was right, so that bad comes of another
// program only.
type entries struct {
	rest []byte
	last uint64 // Seq of the latest version
	bad  bool
}

// next decodes an entry, whose key is valid as long as the bytes are; false if there is none.
func (d *entries) next(e *entry) bool {
	if len(d.rest) == 0 || d.bad {
		return false
	}
	*e = entry{op: op(d.take(1)[0])}
	switch e.op {
	case opRecord, opHead:
		d.key(e)
		e.head = d.head()
		if e.op == opHead && e.head.Length > 0 {
			e.at = position(d.uvarint())
		}
	case opRemove:
		d.key(e)
	case opFlush:
		e.db = kv.DB(d.uvarint())
		e.version = kv.DecodeVersion(d.take(kv.VersionSize))
	case opForget:
		e.part = kv.Partition(d.uvarint() % kv.Partitions)
		e.past = kv.GCHorizon{From: d.uvarint(), Through: d.uvarint(), Expired: int64(d.uvarint())}
	case opIdentity:
		id := decodeIdentity(d.take(identitySize))
		e.identity = &id
	case opNext:
		e.next = uint32(d.uvarint())
	case opLayout:
		e.key = d.take(int(min(d.uvarint(), 1<<30)))
	default:
		d.bad = true
	}
	return !d.bad
}

// varint decodes a number with a sign, which is the lowest bit.
func (d *entries) varint() int64 {
	v := d.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

func (d *entries) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.bad, d.rest = true, nil
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// take gives the next bytes; zeros if there are too few.
func (d *entries) take(n int) []byte {
	if len(d.rest) < n {
		d.bad, d.rest = true, nil
		return make([]byte, min(n, entryMost))
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *entries) key(e *entry) {
	e.db = kv.DB(d.uvarint())
	length := d.uvarint()
	e.key = d.take(int(min(length, 1<<30)))
}

func (d *entries) head() (h kv.Head) {
	kind := d.take(1)[0]
	h.Kind = kv.Kind(kind &^ (hasExpiry | isNear))
	if kind&isNear != 0 {
		h.Version.Seq = d.last + uint64(d.varint())
	} else {
		h.Version.Seq = binary.LittleEndian.Uint64(d.take(8))
	}
	d.last = h.Version.Seq
	h.Checksum = binary.LittleEndian.Uint64(d.take(8))
	h.Version.Router = uint16(d.uvarint())
	h.Length = uint32(d.uvarint())
	if kind&hasExpiry != 0 {
		h.Expiry = int64(binary.LittleEndian.Uint64(d.take(8)))
	}
	d.bad = d.bad || h.Kind != kv.Live && h.Kind != kv.Tombstone || h.Length > longest
	return h
}
