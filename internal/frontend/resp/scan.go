package resp

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// scan is the multiRoundCommand of one SCAN. It queries one partition, then two at once, then four, until
// it has found enough keys. Keys are returned in hash order.
//
// A cursor is a position in that order without its lowest bits; see cursorBits. So a reply can end only at
// a position whose lowest bits are 0; see truncatePage.
type scan struct {
	maxReply  int // Limits.MaxReply
	count     int
	match     []byte // glob pattern; nil matches all keys
	skipTypes uint8  // bit set of the types that the option TYPE excludes

	from     kv.Hash // position at which the round starts
	width    int     // number of partitions that the round queries
	pages    []scanPage
	inFlight int
	ready    bool // the next round can be sent

	received int // bytes of all pages so far
	found    int // keys seen, whether they match or not
	n        int // number of keys in body
	body     []byte
	cursor   uint64
	fault    fault.Kind
	errText  string
}

// A cursor has the highest cursorBits of a position, followed by cursorMark. Together they have 46 bits,
// because Lua prints numbers with 14 digits.
//
// Releases up to 0.3.0 return the highest longCursorBits without a mark, which a client may present after an
// upgrade. Any number can be such a cursor, but only one in two million is short enough and ends like the
// mark. Those releases read a marked cursor as an earlier position, so they repeat keys and skip none.
const (
	cursorBits     = 32
	cursorMarkBits = 14
	cursorMark     = 0x2b67
	longCursorBits = 53
	cursorShift    = 64 - cursorBits
	subCursorMask  = 1<<cursorShift - 1 // the low bits of a position, which a cursor omits
)

func encodeCursor(position kv.Hash) uint64 {
	return uint64(position)>>cursorShift<<cursorMarkBits | cursorMark
}

func decodeCursor(cursor uint64) kv.Hash {
	if position := kv.Hash(cursor >> cursorMarkBits << cursorShift); encodeCursor(position) == cursor {
		return position
	}
	return kv.Hash(cursor << (64 - longCursorBits))
}

// scanPage is one partition's response.
type scanPage struct {
	entries []byte
	next    kv.Hash // position to continue at; 0 at the end of the partition
}

func newScan(count int, client *clientState) scan {
	return scan{maxReply: client.limits.MaxReply, count: count, width: 1}
}

func (c *scan) bufferedBytes() int { return c.received }

func (c *scan) runnable() bool { return c.ready }

func (c *scan) sendRequests(w *requestWriter) {
	c.ready = false
	first := int(c.from.Partition())
	c.width = min(c.width, kv.Partitions-first)
	c.pages = append(c.pages[:0], make([]scanPage, c.width)...)
	each := max(2, min(c.count-c.found+1, maxScanCount/c.width))
	c.inFlight = c.width
	w.listKeys(c.from, each)
	for i := 1; i < c.width; i++ {
		w.listKeys(kv.Partition(first+i).First(), each)
	}
}

func (c *scan) handleResponse(r *step.Reply, part int, body []byte) bool {
	c.inFlight--
	if r.Code == step.ReplyFault {
		c.fault = worseFault(c.fault, r.Fault)
	} else {
		c.pages[part-int(c.from.Partition())] = scanPage{append([]byte(nil), body...), kv.Hash(r.N)}
		c.received += len(body)
	}
	if c.inFlight > 0 {
		return false
	}
	return c.fault != fault.OK || c.mergePages()
}

// mergePages consumes the pages of a round in order, and reports whether the reply is complete.
func (c *scan) mergePages() bool {
	first := int(c.from.Partition())
	for i := range c.pages {
		p := &c.pages[i]
		end, next := c.truncatePage(p)
		c.addEntries(p.entries[:end])
		switch {
		case c.errText != "":
			return true
		// A cursor cannot represent this position, or fewer than COUNT keys were found.
		case next != 0 && (next&subCursorMask != 0 || c.found < c.count):
			c.from, c.width, c.ready = next, 1, true
			return false
		case next != 0:
			c.cursor = encodeCursor(next)
			return true
		case first+i+1 == kv.Partitions:
			return true // cursor 0: the scan is complete
		case c.found >= c.count || len(c.body) > c.maxReply/2:
			c.cursor = encodeCursor(kv.Partition(first + i + 1).First())
			return true
		}
	}
	c.from = kv.Partition(first + c.width).First()
	c.width *= 2
	c.ready = true
	return false
}

// truncatePage returns the length of the entries to use from a page, and the position after them. Position
// 0 is the end of the partition.
//
// If a cursor cannot represent the end of the page, the last keys are left for the next page. Keys with
// equal hashes always stay together. If that does not yield a valid position either, the whole page is used
// and mergePages requests more.
func (c *scan) truncatePage(p *scanPage) (int, kv.Hash) {
	if p.next&subCursorMask == 0 {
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
		if h := kv.HashKey(e.DB, e.Key); h != last { // after SWAPDB, e.DB is not the client's number
			before, last, cut = last, h, at
		}
	}
	if place := last &^ subCursorMask; cut > 0 && place > before {
		return cut, place
	}
	return len(p.entries), p.next
}

func (c *scan) addEntries(entries []byte) {
	var e wire.Entry
	for len(entries) > 0 {
		var ok bool
		if entries, ok = wire.NextEntry(entries, &e); !ok {
			return
		}
		c.found++
		hit := c.skipTypes>>e.Head.Type.Visible()&1 == 0
		if hit && c.match != nil {
			if hit, ok = spec.Match(c.match, e.Key); !ok {
				c.errText = command.ErrPatternTooSlow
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
	case c.errText != "":
		return appendError(b, c.errText)
	}
	b = appendArray(b, 2)
	var digits [20]byte
	b = appendBulk(b, strconv.AppendUint(digits[:0], c.cursor, 10))
	b = appendArray(b, c.n)
	return append(b, c.body...)
}
