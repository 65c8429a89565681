package scrub

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

const (
	// passScan is the index of the pass's scan. The scans before it belong to the check, one per replica.
	passScan = placement.MaxCopies
	// MaxRepairs is the maximum number of keys that the scrubber has under repair: one per scan.
	MaxRepairs = passScan + 1
)

// Scrubber runs the pass and the check. As a peers.Caller it waits as long as the connection lasts, because a
// second request would only queue behind the first on a slow disk.
type Scrubber struct {
	*step.Base
	peers.NoTimeout
	Journal *rows.Journal
	Peers   *peers.Peers
	// Repair starts the repair of a key, which rewrites the corrupt replicas. Call Repaired when it has
	// ended.
	Repair func(db kv.DB, hash kv.Hash, key []byte, from peers.From, corrupt reqtable.Copies)

	scans  [MaxRepairs]scan
	pass   pass
	wanted bool // Run has work to do
}

// Tick retries the scans that wait for a server or for the throttle, and starts a pass if one is due.
func (c *Scrubber) Tick() {
	c.schedulePass()
	c.wanted = true
}

// Run sends the next requests and starts the next repairs. Call it at the end of each step.
func (c *Scrubber) Run() {
	if !c.wanted {
		return
	}
	c.wanted = false
	for number := range passScan {
		c.advanceScan(number)
	}
	c.advancePass()
}

// Abandon interrupts all scans. Call it when the repairs under way were dropped without a call of Repaired.
func (c *Scrubber) Abandon() {
	for i := range c.scans {
		c.scans[i].interrupt()
		c.scans[i].repairing = false
	}
}

// Result is the state of a check.
type Result uint8

// The results, from best to worst.
const (
	Intact      Result = iota // every value is intact, if necessary after its repair
	Pending                   // the check is still running
	Interrupted               // a server has disconnected, or can't verify
	Corrupt                   // a corrupt value could not be repaired
)

// BeginCheck starts verifying these replicas of a partition, in parallel and unthrottled.
func (c *Scrubber) BeginCheck(p kv.Partition, copies reqtable.Copies) {
	c.CancelCheck()
	for copy := range copies.All() {
		c.scans[copy].begin(p, c.Places.Server(p, copy))
	}
	c.wanted = true
}

// CancelCheck ends the check, if there is one.
func (c *Scrubber) CancelCheck() {
	for number := range passScan {
		c.scans[number].reset()
	}
}

// CheckResult returns the worst result among the check's replicas, and that replica's server.
func (c *Scrubber) CheckResult() (worst Result, server placement.Server) {
	for number := range passScan {
		if s := &c.scans[number]; s.result() > worst {
			worst, server = s.result(), s.server
		}
	}
	return worst, server
}
