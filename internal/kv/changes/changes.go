package changes

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Format is the version of the feed's format, which a reader names when it opens the feed.
const Format = 1

// ShortReadBytes is the length at which a router that lacks memory ends a reply. A reader that gets as much must expect
// more.
const ShortReadBytes = 128 << 10

// The codes of the errors of DS FEED.
const (
	CodeClosed  = "FEEDCLOSED"  // open the feed again
	CodeBusy    = "FEEDBUSY"    // another connection reads it
	CodeForeign = "FEEDFOREIGN" // the position is that of another store, or of a later state of its volumes
	CodeStopped = "FEEDSTOPPED" // a client has sent DS FEED STOP
	CodeNoDump  = "FEEDNODUMP"  // the feed can't provide this dump, but the keys may be readable one by one
)

// Flags describe a cut.
type Flags uint64

// The flags of a cut.
const (
	Complete     Flags = 1 << iota // no change is missing, so the cut is a restore point
	BeginsBase                     // a scan of all records starts after this cut, in place of an unfinished one
	EndsBase                       // that scan has ended, so nothing before its start is needed any more
	BeforeFlush                    // the next change is a flush
	HasLibraries                   // Libraries replaces those of earlier cuts; always set with EndsBase
	Opens                          // the first cut of a stream: cuts before it may be missing
)

// Cut is a moment between two transactions.
type Cut struct {
	Flags      Flags
	Last       uint64     // Seq of the latest version
	Time       int64      // expiry time, in Unix milliseconds
	WallOffset int64      // wall clock minus expiry time
	Position   []byte     // where a reader that has stored this cut continues; only the router interprets it
	Databases  []Database // by stored number
	Libraries  []string   // the sources of the function libraries
	// Deleted counts, by stored database, the keys of the previous cut that clients have deleted, other than
	// finished jobs. It is empty if there are none.
	Deleted []uint64
}

// Database is the state of a database that its records do not hold.
type Database struct {
	Flushed uint64 // records up to this Seq are absent
	Visible kv.DB  // its number for clients
}

// Shows reports whether a record exists at the cut.
func (c *Cut) Shows(db kv.DB, h kv.Head) bool {
	return h.LiveAt(c.Time) && (db.Hidden() || int(db) < len(c.Databases) && h.Version.Seq > c.Databases[db].Flushed)
}

// Record describes a key's record or a page. Head.Newer tells which of two counts.
type Record struct {
	wire.Entry
	// Damaged means that the value is corrupt on every replica. An intact record with the same head counts
	// instead.
	Damaged bool
	// Renewal means that the value is that of the key's previous record, which precedes this one in the feed.
	Renewal bool
}

// ValueBytes returns the length of the value that follows the record in the feed.
func (r *Record) ValueBytes() int {
	if r.Damaged || r.Renewal {
		return 0
	}
	return int(r.Head.Length)
}

const tagRecord, tagDamaged, tagRenewal, tagCut = 'r', 'd', 'n', 'c'

// Tag returns the first byte of the encoded record.
func (r *Record) Tag() byte {
	switch {
	case r.Renewal:
		return tagRenewal
	case r.Damaged:
		return tagDamaged
	}
	return tagRecord
}

// SetTag is the inverse of Tag. It reports whether the byte is that of a record.
func (r *Record) SetTag(tag byte) bool {
	r.Damaged, r.Renewal = tag == tagDamaged, tag == tagRenewal
	return tag == r.Tag()
}

// Append appends the record to the feed, without its value.
func (r *Record) Append(b []byte) []byte { return wire.AppendEntry(append(b, r.Tag()), &r.Entry) }

// Append appends the cut to the feed.
func (c *Cut) Append(b []byte) []byte {
	b = append(b, tagCut, 0, 0, 0, 0)
	start := len(b)
	b = appendNumbers(b, uint64(c.Flags), c.Last, uint64(c.Time), uint64(c.WallOffset))
	b = append(appendNumbers(b, uint64(len(c.Position))), c.Position...)
	b = appendNumbers(b, uint64(len(c.Databases)))
	for _, d := range c.Databases {
		b = appendNumbers(b, d.Flushed, uint64(d.Visible))
	}
	b = appendNumbers(b, uint64(len(c.Libraries)))
	for _, source := range c.Libraries {
		b = append(appendNumbers(b, uint64(len(source))), source...)
	}
	if len(c.Deleted) > 0 {
		b = appendNumbers(b, uint64(len(c.Deleted)))
		b = appendNumbers(b, c.Deleted...)
	}
	binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	return b
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// ErrMalformed means that the bytes are not a change feed.
var ErrMalformed = errors.New("the change feed is malformed")

// Decode decodes the first item of b. It returns a cut, or else fills r, whose key aliases b. n is the length
// of the item without the record's value, or 0 if b ends before that.
func Decode(b []byte, r *Record) (cut *Cut, n int, err error) {
	const cutHeader = 1 + 4
	switch {
	case len(b) < cutHeader:
		return nil, 0, nil
	case b[0] == tagCut:
		end := cutHeader + uint64(binary.LittleEndian.Uint32(b[1:]))
		if end > uint64(len(b)) {
			return nil, 0, nil
		}
		cut, err = decodeCut(&decoder{rest: b[cutHeader:end]})
		return cut, int(end), err
	case !r.SetTag(b[0]):
		return nil, 0, ErrMalformed
	}
	rest, ok := wire.NextEntry(b[1:], &r.Entry)
	if !ok {
		return nil, 0, nil
	} else if !r.Head.Valid() {
		return nil, 0, ErrMalformed
	}
	return nil, len(b) - len(rest), nil
}

func decodeCut(d *decoder) (*Cut, error) {
	c := &Cut{
		Flags: Flags(d.readNumber()), Last: d.readNumber(), Time: int64(d.readNumber()), WallOffset: int64(d.readNumber()),
		Position: bytes.Clone(d.readText()),
	}
	for range d.readLength() {
		c.Databases = append(c.Databases, Database{d.readNumber(), kv.DB(d.readNumber())})
	}
	for range d.readLength() {
		c.Libraries = append(c.Libraries, string(d.readText()))
	}
	if len(d.rest) > 0 {
		for range d.readLength() {
			c.Deleted = append(c.Deleted, d.readNumber())
		}
	}
	return c, d.err
}

type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) readNumber() uint64 {
	n, size := binary.Uvarint(d.rest)
	if d.rest = d.rest[max(size, 0):]; size <= 0 {
		d.err = ErrMalformed
	}
	return n
}

func (d *decoder) readLength() int {
	if n := d.readNumber(); n <= uint64(len(d.rest)) {
		return int(n)
	}
	d.err = ErrMalformed
	return 0
}

func (d *decoder) readText() (text []byte) {
	n := d.readLength()
	text, d.rest = d.rest[:n], d.rest[n:]
	return text
}
