package resp

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command/script"
)

// A script or transaction is exclusive, unless it affects nothing but keys that are known in advance. Then
// it overlaps with its client's other commands, and the key queues order them, as they do for MSET. That
// matters for libraries that send a whole application's commands through one connection.

// overlapWindow limits a session's scripts and transactions in flight. The core may run them all in one step,
// during which it serves no other client, so the limit shrinks when they turn out to be expensive.
type overlapWindow struct {
	inFlight int
	cost     int64 // estimated operations of one: it jumps up with an expensive one, and otherwise halves
}

const (
	maxOverlap     = 32      // scripts and transactions
	maxOverlapCost = 500_000 // their estimated script operations in total
)

// admits reports whether another script or transaction may start.
func (w *overlapWindow) admits() bool {
	return w.inFlight == 0 || w.inFlight < maxOverlap && int64(w.inFlight+1)*w.cost <= maxOverlapCost
}

// finish records the end of the script or transaction in sl.
func (w *overlapWindow) finish(sl *slot) {
	var cost int64
	if sl.script != nil {
		cost = sl.script.Cost()
	}
	for i := range sl.queued {
		if p := sl.queued[i].stmt; p != nil && p.Script != nil {
			cost += p.Script.Cost()
		}
	}
	w.inFlight, w.cost = w.inFlight-1, max(w.cost/2, cost)
}

// isExclusive reports whether the command must wait for the pending ones, and hold back later ones.
func (d *dispatcher) isExclusive(c *call) bool {
	switch tx := &d.handlers.transaction.tx; {
	case c.cmd.keyCommand != nil && c.cmd.keyCommand.FindsKeys != nil:
		return c.cmd.keyCommand.FindsKeys(c.argv)
	case !c.cmd.atomic || c.client.checks&(CheckMonitors|checkTracking) != 0:
		// Monitors see a script's commands, and tracking releases its keys, only when it has ended.
		return c.cmd.exclusive || c.cmd.waits(c.argv)
	case c.cmd.script:
		c.script, _ = d.handlers.scripts.resolve(c.cmd, c.argv[1])
		return c.script == nil || !c.script.DeclaresKeys()
	default:
		// The end of an EXEC drops its client's watches, but a later WATCH is exclusive and waits for that.
		return tx.watching || slices.ContainsFunc(tx.commands, func(it queuedCommand) bool { return !it.declaresKeys() })
	}
}

// declaresKeys reports whether the core runs the command, and it affects only keys that are known in advance.
func (it *queuedCommand) declaresKeys() bool {
	return it.stmt != nil && !it.cmd.function && (it.stmt.Cmd != nil || it.stmt.Script != nil) && it.stmt.DeclaresKeys()
}

// reserveAtomic reserves the slot of a script or transaction, and stores what its reply will need.
func (c *call) reserveAtomic(running *script.Call, queued []queuedCommand) {
	sl := c.reserveSlot()
	sl.script, sl.queued = running, queued
	c.requests.overlap.inFlight++
}
