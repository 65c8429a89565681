package hints

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A step over several keys is noted as owed to all copies until they have it. If clients repeat one without a
// pause, no copy of these partitions is ever clean. Marks must end all the same, and copies move.

// Abreast is the copies that are clean, or will be once they have confirmed what is under way.
func (c *Hints) Abreast(p kv.Partition) reqtable.Copies {
	clean := c.CleanCopies(p)
	if c.Table.PartLen(p) == 0 {
		return clean
	}
	owed := c.Peers.CleanReady(p) &^ clean
	for copy := range owed.All() {
		if s := c.Peers.ServerOf(p, copy); s.Latency.Slow() || s.Room != wire.RoomAvailable {
			owed &^= 1 << copy
		}
	}
	for e := range c.Table.All(p) {
		if owed == 0 {
			break
		}
		if !c.Busy(e.Hash) {
			owed &^= e.Owed
		}
	}
	return clean | owed
}

// RepairSources is the copies by which marks can end: a marked copy that equals one of them lacks only what notes
// say. They are connected and not marked, and whatever they are owed, the marked ones have or are owed too.
func (c *Hints) RepairSources(p kv.Partition) reqtable.Copies {
	if c.Table.PartLen(p) == 0 {
		return c.CleanCopies(p)
	}
	clean, ready := c.CleanCopies(p), c.Peers.ReadyCopies(p)
	marked := ready & c.Peers.DirtyCopies(p)
	owed := ready &^ marked &^ clean
	if marked == 0 || owed == 0 {
		return clean
	}
	for e := range c.Table.All(p) {
		if marked&^(e.Owed|e.Acked) != 0 || !c.Busy(e.Hash) {
			if owed &^= e.Owed; owed == 0 {
				break
			}
		}
	}
	return clean | owed
}
