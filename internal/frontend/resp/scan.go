package resp

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// scan answers one SCAN. It asks one partition, then two at once, then four, until it has found
// enough keys. Keys come in the order of their hashes.
//
// A cursor is a position in that order, without the lowest bits: see cursorBits. So an answer can
// only end at a position whose lowest bits are 0: see cut.
type scan struct {
	db       kv.DB
	maxReply int // Limits.MaxReply
	count    int
	match    []byte // nil: all keys
	none     bool   // TYPE names a type that no key has

	from  kv.Hash // where the round begins
	width int     // partitions that the round asks
	pages []page
	under int
	ready bool // the next round can be sent

	received int // bytes of all pages so far
	found    int // keys seen, matching or not
	n        int // keys in body
	body     []byte
	cursor   uint64
	fault    fault.Kind
	trouble  string
}

// cursorBits is the length of a cursor. JavaScript clients keep numbers in doubles, which are exact
// up to 2^53.
const (
	cursorBits  = 53
	cursorShift = 64 - cursorBits
	belowCursor = 1<<cursorShift - 1 // the lowest bits of a position, which a cursor lacks
)

// page is what one partition answered.
type page struct {
	entries []byte
	next    kv.Hash // where to go on; 0: the partition has no more
}

func newScan(count int, client *clientState) scan {
	return scan{db: client.DB, maxReply: client.limits.MaxReply, count: count, width: 1}
}

func (c *scan) bufferedBytes() int { return c.received }

func (c *scan) runnable() bool { return c.ready }

func (c *scan) sendRequests(w *requestWriter) {
	c.ready = false
	first := int(c.from.Partition())
	c.width = min(c.width, kv.Partitions-first)
	c.pages = append(c.pages[:0], make([]page, c.width)...)
	each := max(2, min(c.count-c.found+1, maxScanCount/c.width))
	c.under = c.width
	w.listKeys(c.from, each)
	for i := 1; i < c.width; i++ {
		w.listKeys(kv.Partition(first+i).First(), each)
	}
}

func (c *scan) handleResponse(r *step.Reply, part int, body []byte) bool {
	c.under--
	if r.Code == step.ReplyFault {
		c.fault = worse(c.fault, r.Fault)
	} else {
		c.pages[part-int(c.from.Partition())] = page{append([]byte(nil), body...), kv.Hash(r.N)}
		c.received += len(body)
	}
	if c.under > 0 {
		return false
	}
	return c.fault != fault.OK || c.merge()
}

// merge takes the pages of a round in order, and reports whether the answer is complete.
func (c *scan) merge() bool {
	first := int(c.from.Partition())
	for i := range c.pages {
		p := &c.pages[i]
		end, next := c.cut(p)
		c.take(p.entries[:end])
		switch {
		case c.trouble != "":
			return true
		// A cursor can't point here, or fewer keys than COUNT were found.
		case next != 0 && (next&belowCursor != 0 || c.found < c.count):
			c.from, c.width, c.ready = next, 1, true
			return false
		case next != 0:
			c.cursor = uint64(next) >> cursorShift
			return true
		case first+i+1 == kv.Partitions:
			return true // cursor 0: the scan is complete
		case c.found >= c.count || len(c.body) > c.maxReply/2:
			c.cursor = uint64(kv.Partition(first+i+1).First()) >> cursorShift
			return true
		}
	}
	c.from = kv.Partition(first + c.width).First()
	c.width *= 2
	c.ready = true
	return false
}

// cut returns where to end a page: the length of the entries to use, and the position after them.
// Position 0 is the end of the partition.
//
// If the page has no end that a cursor can point to, the last keys are left for the next page. Keys
// of equal hash always stay together. If that does not help either, the whole page is used and
// merge asks for more.
func (c *scan) cut(p *page) (int, kv.Hash) {
	if p.next&belowCursor == 0 {
		return len(p.entries), p.next
	}
	var e wire.Entry
	var last, before kv.Hash
	cut := 0
	for rest := p.entries; len(rest) > 0; {
		at := len(p.entries) - len(rest)
		var ok bool
		if rest, ok = wire.NextEntry(rest, &e); !ok {
			break
		}
		if h := kv.HashKey(c.db, e.Key); h != last {
			before, last, cut = last, h, at
		}
	}
	if place := last &^ belowCursor; cut > 0 && place > before {
		return cut, place
	}
	return len(p.entries), p.next
}

func (c *scan) take(entries []byte) {
	var e wire.Entry
	for len(entries) > 0 {
		var ok bool
		if entries, ok = wire.NextEntry(entries, &e); !ok {
			return
		}
		c.found++
		hit := !c.none
		if hit && c.match != nil {
			if hit, ok = command.Match(c.match, e.Key); !ok {
				c.trouble = errPattern
			}
		}
		if hit {
			c.n++
			c.body = appendBulk(c.body, e.Key)
		}
	}
}

func (c *scan) render(b []byte, _ bool) []byte {
	switch {
	case c.fault != fault.OK:
		return appendFault(b, c.fault)
	case c.trouble != "":
		return appendError(b, c.trouble)
	}
	b = appendArray(b, 2)
	var digits [20]byte
	b = appendBulk(b, strconv.AppendUint(digits[:0], c.cursor, 10))
	b = appendArray(b, c.n)
	return append(b, c.body...)
}
