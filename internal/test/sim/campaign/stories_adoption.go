package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"

	"github.com/distributedstorage/ds/internal/command"
)

// onlyServersKnow is a flush, or a write, that servers alone know of once the
// router's journal is lost. A router that adopts them must go on from there, though those who told
// it have gone again.
func (t *storyRun) onlyServersKnow() bool {
	if strangers := t.strangers(); len(strangers) > 0 && t.rng.IntN(2) == 0 {
		return t.flushToldOnce(strangers)
	}
	return t.versionToldOnce()
}

// strangers is the servers that have nothing to do with the key.
func (t *storyRun) strangers() (list []int) {
	for n := range t.r.w.Servers {
		if !slices.Contains(t.copies, n) {
			list = append(list, n)
		}
	}
	return list
}

// flushToldOnce has only the strangers know of a flush.
func (t *storyRun) flushToldOnce(strangers []int) bool {
	t.do(command.Set)
	t.leave(t.copies...)
	t.r.ask(t.r.p.flush(t.r.p.Keys[t.key].DB))
	t.r.w.Settle()
	if !t.adopted() {
		return false
	}
	t.leave(strangers...)
	t.r.redial()
	t.back(t.copies...)
	t.do(command.Get)
	return true
}

// versionToldOnce has one copy alone know of a write that clients have seen. What comes after the
// adoption is newer.
func (t *storyRun) versionToldOnce() bool {
	n, rest := t.copies[0], t.others(t.copies[0])
	t.leave(rest...)
	t.do(command.Set)
	t.do(command.Get)
	if !t.adopted() {
		return false
	}
	t.leave(n)
	t.r.redial()
	t.back(rest...)
	t.insist(command.Set)
	t.back(n)
	t.do(command.Get)
	return true
}

// adopted loses the router's journal, and lets a router adopt all servers. None of them has a
// session then.
func (t *storyRun) adopted() bool {
	r := t.r
	if !r.mayEnd() {
		return false
	}
	r.loseJournal(&Step{Amount: 1, Roll: 1<<18 | 1<<26 | 1<<9}) // nobody falls behind, and none is given up
	if !r.volume.adopting {
		return false
	}
	r.killRouter(0, 0)
	for _, srv := range r.w.Servers {
		srv.Release()
	}
	r.startRouter()
	for i := 0; i < 20 && r.volume.adopting; i++ {
		r.redial()
		t.pass(step.TickInterval)
	}
	return !r.volume.adopting
}

// silent is a server that goes without a word and comes back with an empty volume, which nobody
// takes for it while its link seems to be there.
func (t *storyRun) silent() bool {
	n := t.copies[0]
	if !t.r.expendable(n) {
		return false
	}
	t.server(n).Vanish(t.r.cut(n, 0))
	t.r.saw(stateHalfOpen)
	if !t.r.expendable(n) {
		return false
	}
	t.r.wipe(n)
	t.r.must(t.server(n).Start())
	t.do(command.Set)
	t.pass(t.r.p.Config.AwayMillis)
	return true
}
