package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// fillJournalDisk temporarily fills the journal's disk up to the reserve for mandatory writes. Entries
// whose record a server holds then drop their values.
func (r *run) fillJournalDisk(s *Step) bool {
	rt := r.w.Router
	if rt.Failed() || !rt.Up() {
		return false
	}
	r.hold(len(r.w.Servers), s.Millis)
	r.setJournalFull(true)
	r.cover(stateJournalDiskFull)
	return true
}

// setJournalFull reports to the router, and to any that starts later, whether the journal's disk is full.
func (r *run) setJournalFull(tight bool) {
	room := int64(math.MaxInt64)
	if tight {
		room = 0
	}
	if r.w.Config.JournalRoom == room {
		return
	}
	r.w.Config.JournalRoom, r.journalSpaceClock = room, r.clock
	if !r.w.Router.Down() {
		r.w.Router.Step(step.Input{Kind: step.InJournalRoom, N: room})
	}
}
