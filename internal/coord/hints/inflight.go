package hints

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A transaction leaves hints for all replicas until they acknowledge it. Under continuous transactions, no
// replica of those partitions is ever clean. The functions here discount such in-flight hints, so that
// dirty flags still clear and rebalancing still progresses.

// CaughtUpCopies returns the replicas that are clean, or will be once they acknowledge the writes in
// flight.
func (c *Hints) CaughtUpCopies(p kv.Partition) reqtable.Copies {
	clean := c.CleanCopies(p)
	if c.Table.PartLen(p) == 0 {
		return clean
	}
	owed := c.Peers.CleanReady(p) &^ clean
	for copy := range owed.All() {
		if s := c.Peers.ServerOf(p, copy); s.Latency.Slow() || s.Room != wire.CapacityAvailable {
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

// RepairSources returns the replicas that can clear dirty flags: a dirty replica that equals one of them
// lacks only hinted records. They are connected and not dirty, and each of their hints is for a record that
// the dirty replicas have, or also have a hint for.
func (c *Hints) RepairSources(p kv.Partition) reqtable.Copies {
	if c.Table.PartLen(p) == 0 {
		return c.CleanCopies(p)
	}
	clean, ready := c.CleanCopies(p), c.Peers.ReadyCopies(p)
	dirty := ready & c.Peers.DirtyCopies(p)
	owed := ready &^ dirty &^ clean
	if dirty == 0 || owed == 0 {
		return clean
	}
	for e := range c.Table.All(p) {
		if dirty&^(e.Owed|e.Acked) != 0 || !c.Busy(e.Hash) {
			if owed &^= e.Owed; owed == 0 {
				break
			}
		}
	}
	return clean | owed
}
