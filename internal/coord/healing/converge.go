package healing

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Convergence remembers when all copies were last proved equal, and what the latest event said.
type Convergence struct {
	last int64 // latest moment of expiry time at which all copies were proved equal; 0: none
	Told bool  // the latest event was EventConverged
	at   int64 // steady milliseconds of the latest look
}

// tellMillis is the time between two looks at whether the store has converged.
const tellMillis = 100

// TickConvergence emits an event if the store has converged since the latest look, or has diverged.
func (c *Healing) TickConvergence() {
	v := &c.Conv
	if c.Time.MonoMillis-v.at < tellMillis {
		return
	}
	v.at = c.Time.MonoMillis
	now, at := c.Converged()
	if now == v.Told {
		return
	}
	v.Told = now
	kind := step.EventDiverged
	if now {
		kind = step.EventConverged
	}
	c.Event(step.Event{Kind: kind, N: at})
}

// Converged reports whether the store has converged: all servers are connected, none of them is
// owed anything, and all copies were proved equal. It is false while the router may have been
// replaced, or if its journal has failed.
//
// It also returns the latest moment at which all copies were proved equal, in expiry time (Unix
// milliseconds), or 0 if there was none since the start.
func (c *Healing) Converged() (bool, int64) {
	oldest := c.Hints.Partitions.ProvedAt[0]
	for _, at := range c.Hints.Partitions.ProvedAt {
		if oldest = min(oldest, at); oldest == 0 {
			break
		}
	}
	if oldest != 0 {
		c.Conv.last = oldest
	}
	ok := oldest != 0 && c.Hints.Table.Len() == 0 && !c.Failed && !c.Peers.Doubt.On
	for i := range c.Peers.Servers {
		s := &c.Peers.Servers[i]
		ok = ok && (s.Phase == peers.SessionReady && s.DirtyCount == 0 && s.FlushOwed == 0 || !c.Peers.Members.Has(s))
	}
	return ok, c.Conv.last
}

// ConvergedNow is the answer to DS CONVERGED.
func (c *Healing) ConvergedNow() status.Convergence {
	ok, at := c.Converged()
	v := status.Convergence{Converged: ok, Owed: uint64(c.Hints.Table.Len()), Buffered: c.Hints.Counts.Buffered, Shrunk: c.Hints.Counts.Shrunk, Table: uint64(c.Hints.Table.Bytes()), ProvedAt: c.Time.ToWall(at)}
	for i := range c.Peers.Servers {
		v.Dirty += c.Peers.Servers[i].DirtyCount
	}
	return v
}
