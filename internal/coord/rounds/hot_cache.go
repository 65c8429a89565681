package rounds

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Hot has the values that are read most (hot keys). Who only reads such a key is answered at once, and no
// server is asked.
//
// A value counts only while nobody is busy with its key. Whoever changes a record is, even if he only repairs
// it: so a cell that begins ends the value (Work.enter), and one that ends after a read may leave it here
// again. Two things change records without a cell, a flush and the passing of time. They are looked at with
// each answer.
//
// After hotMillis a server is asked again. So a copy that is behind is still found, and the servers, which
// choose the keys to evict, know what is used. By then no server can have left for another router because of
// this one's silence.
//
// Keys that are read now and then must cost nothing. So a value is kept if nobody was busy with another key of
// the place since the last time. The place is looked at anyway, for the cell.
type Hot struct {
	values []hotValue // hotWays for each place
	ring   []byte     // keys and values; the newest are written over the oldest
	given  uint64     // how many bytes the ring was given so far
	kept   int        // how many values

	Answers int // how many requests were answered
}

// hotValue is a record, and where its key and value are.
type hotValue struct {
	head kv.Head
	at   uint64 // in all that the ring was given
	ends int64  // as Now.Mono
	key  uint16 // length of the key
	db   kv.DB
}

const (
	// hotMillis is how long a value is answered until a server is asked again.
	hotMillis = 1000
	// hotLargest is the longest key and value together, in bytes.
	hotLargest = 4 << 10
	// hotLeast is how many bytes of the ring there are for each value.
	hotLeast = 64
	// hotWays is how many values a place may have.
	hotWays = 5
)

// mark tells most keys of a place apart. It is never 0.
type mark uint16

func markOf(h kv.Hash) mark { return mark(h>>48) | 1 }

// way is which of a place's values has this mark, or -1.
func (p *place) way(m mark) int {
	for i, hot := range p.hot {
		if hot == m {
			return i
		}
	}
	return -1
}

// forget ends the value of a key.
func (p *place) forget(m mark) {
	for i := range p.hot {
		if p.hot[i] == m {
			p.hot[i], p.latest = 0, m
		}
	}
}

// of is where the values of a place are. Nothing else tells where a value is, so one that a write has ended is
// never found again.
func (h *Hot) of(place, way int) *hotValue { return &h.values[(place*hotWays+way)%len(h.values)] }

// keepHot is called when o's cell ends.
func (c *Rounds) keepHot(o *Op) {
	place, m := c.Work.KeyQueues.at(o.Hash), markOf(o.Hash)
	if place.latest != m {
		place.latest = m
		return
	}
	h, n := &c.Work.Hot, len(o.Key)+len(o.ReadValue)
	switch {
	case o.Kind != KindRound || o.Fault != fault.OK || o.New || o.Found.Kind != kv.Live || o.Responses.Value != o.Found:
		return
	case n > hotLargest || int64(n) >= c.Config.HotBytes, c.Effects.Limit.Policy.By() == wire.LFU:
		return // to count how often a key is read, its server must hear of it
	case h.values == nil:
		h.values = make([]hotValue, min(len(c.Work.KeyQueues.places)*hotWays, 1+int(c.Config.HotBytes)/hotLeast))
		h.ring = make([]byte, c.Config.HotBytes)
	}
	way := place.way(0)
	if way < 0 {
		way = h.kept % hotWays
	}
	place.hot[way] = m
	h.kept++
	size := uint64(len(h.ring))
	if rest := size - h.given%size; rest < uint64(n) {
		h.given += rest
	}
	*h.of(c.Work.KeyQueues.number(o.Hash), way) = hotValue{
		head: o.Found, at: h.given, key: uint16(len(o.Key)), db: o.DB,
		ends: c.Time.LastMono + min(hotMillis, c.Config.Silence()/2)*1e6,
	}
	b := h.ring[h.given%size:]
	copy(b[copy(b, o.Key):], o.ReadValue)
	h.given += uint64(n)
}

// answerHot answers a request that only reads, if Hot has the value. Nobody is busy with its key.
func (c *Rounds) answerHot(r *Request) bool {
	way := c.Work.KeyQueues.at(r.Hash).way(markOf(r.Hash))
	if way < 0 || r.Cmd == nil || r.Cmd.Writes() || r.Cmd.Peeks {
		return false
	}
	h := &c.Work.Hot
	v := h.of(c.Work.KeyQueues.number(r.Hash), way)
	if v.db != r.DB || v.ends <= c.Time.LastMono || h.given-v.at > uint64(len(h.ring)) {
		return false
	}
	b := h.ring[v.at%uint64(len(h.ring)):]
	if string(b[:v.key]) != string(r.Key) || !v.head.LiveAt(c.Time.Expiry) || c.Hints.Flushed(r.DB, v.head.Version) {
		return false
	}
	rec := &c.record
	c.env = c.Env()
	rec.Begin(&v.head, b[v.key:][:v.head.Length])
	was := rec.Before()
	r.Reply = r.Cmd.Run(rec, &r.Args, &c.env)
	r.hasDone(was, rec)
	c.RememberAnswer(r, &v.head)
	h.Answers++
	c.Work.Reply(r, fault.OK)
	return true
}
