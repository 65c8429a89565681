package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// forget compares the copies until a server has forgotten the delete of the story's key; false if
// it does not.
func (t *storyRun) forget(n int) bool {
	k := &t.r.p.Keys[t.key]
	for waited := int64(0); waited < t.r.p.Config.ForgetMillis+1500; waited += 2 * step.TickInterval {
		if !t.server(n).Alive() {
			return false
		}
		if h, _ := t.server(n).Store().Head(k.DB, k.Name); !h.Exists() {
			return true
		}
		t.r.w.Router.Step(step.Input{Kind: step.InSweep})
		t.pass(2 * step.TickInterval)
	}
	return false
}

// forgottenUnderNote is a note that is back after a restart, since its end was not on the disk. A
// newer delete refuses its payment, and must not be forgotten before the end of the note is on the
// disk: with the next restart it would be back again, and nobody would have what it says.
func (t *storyRun) forgottenUnderNote() bool {
	n := t.copies[0]
	t.leave(n)
	if !done(t.do(command.Set)) {
		return false
	}
	t.pass(1200) // it is settled, and the journal leaves it to who has it
	if !t.back(n) {
		return false
	}
	t.r.w.Router.HoldSync = true
	t.pass(200)
	t.do(command.Del)
	t.restart()
	if !t.back(t.copies...) {
		return false
	}
	t.r.w.Router.HoldSync = true
	t.forget(n)
	t.restart()
	t.back(t.copies...)
	t.pass(200)
	return true
}

// lastToKnow is a delete that one copy has missed and the others have forgotten. While they are
// away, notes for them collapse.
func (t *storyRun) lastToKnow() bool {
	key, near := t.r.p.neighbours()
	t.turnTo(key)
	n, rest := t.copies[0], t.others(t.copies[0])
	t.do(command.Set)
	t.leave(n)
	if !done(t.do(command.Del)) || !t.forget(rest[0]) {
		return false
	}
	t.leave(rest...)
	if !t.back(n) {
		return false
	}
	t.key = near
	t.insist(command.Set)
	t.key = key
	t.back(rest...)
	t.do(command.Get)
	return true
}

// filledLate is a server that has lost its volume and is filled from another. That one is being
// stopped, and is late with its page: the key was deleted meanwhile. The other copies have the
// delete and are equal, so the mark ends. If they forgot the delete now, the page would bring the
// key back.
func (t *storyRun) filledLate() bool {
	k := &t.r.p.Keys[t.key]
	n := t.copies[0]
	holders := t.r.w.Holders(k.part())
	from := int(holders[0]) // a page comes from the first copy that has all
	if from == n {
		from = int(holders[1])
	}
	if !done(t.do(command.Set)) {
		return false
	}
	if t.cut(n); !t.r.expendable(n) {
		return false
	}
	t.r.wipe(n)
	if !t.back(n) {
		return false
	}
	t.server(n).HoldOut = true
	t.r.w.Router.Step(step.Input{Kind: step.InSweep})
	t.r.w.Settle()
	t.server(from).HoldIn = true // it has been compared, and is to be asked for the page
	t.server(n).HoldOut = false
	t.r.w.Settle()
	t.server(from).Stop()
	t.r.w.Settle()
	t.do(command.Del)
	t.forget(n)
	t.server(n).HoldOut = true // nobody repairs what the page brings
	t.server(from).HoldIn = false
	t.r.w.Settle()
	t.leave(n)
	t.back(t.others(n)...)
	t.pass(200)
	t.askAlone(n)
	return true
}

// neighbours is two keys of one partition; the same one twice if there are none.
func (p *Params) neighbours() (a, b int) {
	for a = range p.Keys {
		for b = range a {
			if p.Keys[a].part() == p.Keys[b].part() {
				return a, b
			}
		}
	}
	return 0, 0
}

func (p *Params) hasNeighbours() bool {
	a, b := p.neighbours()
	return a != b
}
