package hints

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Settle puts the copies where servers remember them, in the place of an older or empty journal's layout.
// Which copy has what is unknown then: the caller marks them all.
func (c *Hints) Settle(l *placement.Layout) {
	c.Peers.At(placement.Server(bits.Len64(l.Servers()) - 1))
	for p := range kv.Partition(kv.Partitions) {
		if c.Places[p] == l.Places[p] {
			continue
		}
		for e := range c.Table.All(p) {
			c.setOwed(e, 0)
		}
		c.Places[p] = l.Places[p]
		c.Journal.Put(c.Journal.NumberedKey(rows.PlaceRows, uint16(p)), c.Places[p].Append(c.Journal.RowBuf[:0]))
		for e := range c.Table.All(p) {
			c.setHeld(e, 0)
			c.owe(e, c.AllCopies(p))
		}
		for i := range c.Peers.Servers {
			if s := &c.Peers.Servers[i]; s.IsDirty(p) && c.Places.Copy(p, s.Number) < 0 {
				c.unmark(s, p)
			}
		}
	}
	*c.Layout = *l
	c.Peers.PutLayout()
	c.Peers.Join()
}

// unmark ends the mark of a copy that the server has no more.
func (c *Hints) unmark(s *peers.Server, p kv.Partition) {
	s.SetDirty(p, 0)
	c.Journal.Del(c.Journal.NumberedKey(rows.DirtyRows, uint16(s.Number), uint16(p)))
}
