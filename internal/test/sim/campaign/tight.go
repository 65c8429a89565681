package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// tightJournal fills the disk under the journal for a while, up to what is kept free for what must
// be written: entries that a server holds shrink.
func (r *run) tightJournal(s *Step) bool {
	rt := r.w.Router
	if rt.Failed() || !rt.Up() {
		return false
	}
	r.hold(len(r.w.Servers), s.Millis)
	r.setTight(true)
	r.saw(stateJournalTight)
	return true
}

// setTight tells the router, and those that start meanwhile, how full the disk under the journal
// is.
func (r *run) setTight(tight bool) {
	room := int64(math.MaxInt64)
	if tight {
		room = 0
	}
	if r.w.Config.JournalRoom == room {
		return
	}
	r.w.Config.JournalRoom, r.tight = room, r.clock
	if !r.w.Router.Down() {
		r.w.Router.Step(step.Input{Kind: step.InJournalRoom, N: room})
	}
}
