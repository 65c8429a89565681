package coord

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// When the journal has failed, nobody knows what is on its disk. The driver opens it again, and
// starts a new core from what it finds there. Until then this core does what needs no journal:
//
//   - Writes are refused with BUSY, which means that nothing was done.
//   - Writes under way are answered UNKNOWN, unless every copy confirms them.
//   - The table of notes stays as it is. No note ends, even if its copy confirms the record.
//   - Reads are answered if they need no note, no mark and no row of the journal.
//   - No session begins. Nothing is paid, compared or repaired.

// journalFailed ends everything that waits for the journal.
func (c *Core) journalFailed() {
	if c.base.Failed {
		return
	}
	c.hints.JournalFailed()
	c.base.Failed = true
	c.base.Event(step.Event{Kind: step.EventJournalFailed})
	c.rounds.JournalFailed()
	c.earlyCorrection.JournalFailed()
	for i := range c.peers.Servers {
		if s := &c.peers.Servers[i]; s.Phase != peers.SessionReady {
			c.sessions.CloseLink(s, "the journal failed before the session stood")
		}
	}
	c.healing.TickConvergence()
}

// Legacy is what a core whose journal has failed hands to the next one.
type Legacy struct {
	// Handed is the bytes of large values that clients are still being sent. The driver reports to
	// the next core when they are freed (step.InFreed).
	Handed int64
	Asked  bool // the servers need not be asked again who they are (standing.Adoption)
}

// Retire ends a core whose journal has failed, when the next one is ready. It answers every client
// that still waits. The core must not be stepped again.
func (c *Core) Retire(now step.Now, e *step.Effects) Legacy {
	if !c.base.Failed {
		panic("coord: a core whose journal works is to be stopped, not retired")
	}
	c.begin(now, e)
	c.work.GiveUpAll(fault.NoJournal)
	c.base.Effects = nil
	return Legacy{Handed: c.work.Memory.Handed, Asked: !c.fencing.Adoption.Asking}
}

// Inherit takes what Retire returned. Call it before Start.
func (c *Core) Inherit(left Legacy) {
	c.work.Memory.Inherit(left.Handed)
	c.fencing.Inherit(left.Asked)
}
