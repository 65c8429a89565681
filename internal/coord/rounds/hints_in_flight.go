package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A transaction gives all replicas a hint before it sends its records, so under continuous transactions every
// server has hints. Those do not make it behind: it has missed nothing. Only reports and the servers'
// readiness depend on this distinction.

// A check visits every hint. With more than fewHints, it runs every inFlightCheckMillis instead of every
// tick, and visits at most hintsPerMilli on average.
const fewHints, inFlightCheckMillis, hintsPerMilli = 256, 100, 100

// CheckHintsInFlight updates each server's KeepsUp, if a check is due. It does not search a backlog that has
// more hints than there are operations.
func (c *Rounds) CheckHintsInFlight() {
	n := c.Hints.Table.Len()
	if n > fewHints && c.Time.MonoMillis-c.inFlightCheckedAt < max(inFlightCheckMillis, int64(min(n, c.Work.Ops.Live)/hintsPerMilli)) {
		return
	}
	c.inFlightCheckedAt = c.Time.MonoMillis
	var inFlight [placement.MaxServers]uint64
	if n > 0 && n <= c.Work.Ops.Live {
		for p := range kv.Partition(kv.Partitions) {
			for e := range c.Hints.Table.All(p) {
				for copy := range c.hintsInFlight(e).All() {
					inFlight[c.Peers.ServerOf(p, copy).Number]++
				}
			}
		}
	}
	for i := range c.Peers.Servers {
		s := &c.Peers.Servers[i]
		s.KeepsUp = s.Owed > 0 && s.Owed == inFlight[s.Number] && s.Room == wire.CapacityAvailable
	}
}

// hintsInFlight returns the replicas that lack e's record only because the transaction that wrote it is about
// to send it, or awaits their acknowledgement.
func (c *Rounds) hintsInFlight(e *reqtable.Slot) reqtable.Copies {
	switch o := c.Work.ActiveOp(e.DB, e.Hash, c.Hints.Table.Key(e)); {
	case o == nil || o.Kind != KindLocked || !o.New || o.Head != e.Head:
	case o.AwaitsSending():
		return e.Owed
	case o.Phase == PhaseSettle:
		return e.Owed & o.Waiting
	}
	return 0
}
