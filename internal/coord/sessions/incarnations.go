package sessions

import (
	"encoding/binary"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// maxLives is how many lives are remembered. Beyond that the oldest is forgotten, and the next one
// stands in for it.
const maxLives = 64

// Incarnation is one run of a router on this journal, with the most that servers can have learned from it.
// A server that knows more has met another router.
//
// Say that an old copy of the volume was restored. In it, the router of epoch 3 ended at sequence
// 80 of the journal. A server remembers epoch 3 and sequence 100. So the latest volume is another
// one. The present sequence of the journal could not show that: it rises with every start, so the
// old volume would pass for the latest after enough starts.
type Incarnation struct {
	epoch   uint64
	open    bool   // it is this run; after a start also the run before, until EndLives
	Seq     uint64 // highest sequence of the journal that servers may have been told
	Ceiling uint64 // no version above it was made (Seq of kv.Version)
}

// Incarnations are the runs in which a server had a session, oldest first.
type Incarnations struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers

	List     []Incarnation
	restored rows.Meta // the journal's meta row, as it was found at the start
}

// Restore takes the row of a life. It reports whether the row is undamaged.
func (l *Incarnations) Restore(k, b []byte) bool {
	if len(k) != 8 || len(b) != 0 && len(b) != 16 {
		return false
	}
	v := Incarnation{epoch: binary.BigEndian.Uint64(k), open: len(b) == 0}
	if !v.open {
		v.Seq, v.Ceiling = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	}
	at, _ := slices.BinarySearchFunc(l.List, v.epoch, func(a Incarnation, epoch uint64) int { return int(int64(a.epoch - epoch)) })
	l.List = slices.Insert(l.List, at, v)
	return true
}

// lifeOf returns the life of an earlier epoch. If a server remembers that epoch, this is the most
// that it can know. If the life was forgotten, the next one stands in for it. ok is false if there
// is none: then no router of that epoch ran on this journal.
func (c *Incarnations) lifeOf(epoch uint64) (l Incarnation, ok bool) {
	for _, l := range c.List {
		if l.epoch < epoch {
			continue
		}
		if l.open {
			l.Seq, l.Ceiling = c.restored.Seq, c.restored.Ceiling
		}
		return l, true
	}
	return Incarnation{}, false
}

// EndLives is called at the start. It ends the life before this one, which went as far as the
// journal was found to be.
func (c *Incarnations) EndLives(restored rows.Meta) {
	c.restored = restored
	for len(c.List) > maxLives {
		c.forgetLives(1)
	}
	for i := range c.List {
		l := &c.List[i]
		if !l.open {
			continue
		}
		l.open, l.Seq, l.Ceiling = false, c.restored.Seq, c.restored.Ceiling
		c.Journal.Put(c.Journal.LongKey(rows.LifeRows, l.epoch), binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(c.Journal.NumBuf[:0], l.Seq), l.Ceiling))
	}
}

// beginLife writes down that servers may know this router. The journal has that before the first
// server is told.
func (c *Incarnations) beginLife() {
	n := len(c.List)
	if n > 0 && c.List[n-1].epoch == c.Config.Epoch {
		return
	}
	c.List = append(c.List, Incarnation{epoch: c.Config.Epoch, open: true})
	c.Journal.Put(c.Journal.LongKey(rows.LifeRows, c.Config.Epoch))
}

// forgetFormerLives drops all earlier lives once every server knows this one.
func (c *Incarnations) forgetFormerLives() {
	for i := range c.Peers.Servers {
		if s := &c.Peers.Servers[i]; !s.Met && c.Peers.Members.Has(s) {
			return
		}
	}
	c.forgetLives(max(0, len(c.List)-1))
}

// forgetLives drops the n oldest lives.
func (c *Incarnations) forgetLives(n int) {
	for _, l := range c.List[:n] {
		c.Journal.Del(c.Journal.LongKey(rows.LifeRows, l.epoch))
	}
	c.List = slices.Delete(c.List, 0, n)
}
