package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// lone has all copies but the rest take a write of which nobody knows: the router dies with its
// note, if it may.
func (t *storyRun) lone(rest []int) bool {
	t.leave(rest...)
	t.r.w.Router.HoldSync = true
	t.do(command.Set)
	return t.killRouter()
}

// loneWrite is a write that one copy has and nobody knows of, because the router died.
func (t *storyRun) loneWrite() bool {
	t.needs(register)
	n, rest := t.copies[0], t.others(t.copies[0])
	if len(rest) == 0 {
		return false
	}
	ending := t.rng.IntN(3)
	if ending == 0 {
		t.remove()
	}
	if !t.lone(rest) {
		return false
	}
	t.leave(n)
	t.r.startRouter()
	t.r.w.Settle()
	switch ending {
	case 0: // a delete must hide it
		t.back(rest...)
		t.do(command.Del)
	case 1: // whoever is shown it must find it again
		t.back(n)
		t.do(command.Get)
		t.leave(n)
		t.back(rest[0])
	case 2: // so too after others were compared
		t.back(rest...)
		t.pass(300)
		t.leave(rest...)
		t.back(n)
		t.do(command.Get)
		t.leave(n)
		t.back(rest[0])
	}
	t.do(command.Get)
	t.back(t.copies...)
	t.do(command.Get)
	return true
}

// blindly is a value that one copy has and nobody knows of, because the router died; the next one
// computed without that copy, and died too. Who is shown the former can't be shown what was
// computed without it afterwards.
func (t *storyRun) blindly() bool {
	of := register
	if t.rng.IntN(2) == 0 {
		of = counter
	}
	if !t.needs(of) || t.r.waiting[t.key] > 0 {
		return false
	}
	n, rest, k := t.copies[0], t.others(t.copies[0]), &t.r.p.Keys[t.key]
	if !t.lone(rest) {
		return false
	}
	t.leave(n)
	t.r.startRouter()
	t.back(rest...)
	t.r.w.Router.HoldSync = true
	in := step.Input{Cmd: command.IncrBy, DB: k.DB, Key: k.Name, N: 1}
	if of == register { // what is written is a tombstone
		in.Cmd, in.Value, in.Flags = command.Set, t.value(), command.NX|command.PXAT
	}
	for _, o := range rest[1:] { // they are late with what they have, and owed what is written
		t.server(o).HoldOut = true
	}
	t.ask(in)
	t.r.w.Settle()
	t.pass(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	if !t.killRouter() {
		return false
	}
	t.leave(rest...)
	t.r.startRouter()
	t.back(n)
	t.do(command.Get)
	t.back(rest...)
	t.do(command.Get)
	return true
}

// writtenBack is a write that one copy has and nobody knows of. A read writes it back to the
// others, which confirm a newer one meanwhile that was sent before, and go with what the read sent
// them.
func (t *storyRun) writtenBack() bool {
	if !t.needs(register) || t.r.waiting[t.key] > 0 {
		return false
	}
	n, rest := t.copies[0], t.others(t.copies[0])
	if !t.lone(rest) {
		return false
	}
	t.r.startRouter()
	if !t.back(t.copies...) {
		return false
	}
	far := sim.Weather{Until: t.r.now() + 1000, Delay: step.TickInterval}
	t.weather(rest, far, far)
	t.send(command.Get)
	t.send(command.Set)
	t.pass(3 * step.TickInterval)
	t.leave(rest...)
	t.leave(n)
	t.do(command.Get)
	t.weather(rest, sim.Weather{}, sim.Weather{})
	t.back(t.copies...)
	t.do(command.Get)
	return true
}
