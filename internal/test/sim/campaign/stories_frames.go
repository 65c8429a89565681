package campaign

import (
	"bytes"
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// alone asks a copy while the others are away, after its link was lost with whatever was on it.
func (t *storyRun) alone(n int) {
	t.leave(n)
	t.leave(t.others(n)...)
	t.back(n)
	t.do(command.Get)
}

// lateReply lets the answer to a write arrive after its deadline, while a newer write of the key is
// under way.
func (t *storyRun) lateReply() bool {
	if len(t.copies) < 2 {
		return false
	}
	n := t.copies[0]
	t.server(n).HoldOut = true
	t.do(command.Set)
	t.pass(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	for _, o := range t.copies {
		t.server(o).HoldIn = true
	}
	t.send(command.Set)
	t.server(n).HoldOut = false
	t.r.w.Settle()
	for _, o := range t.others(n) {
		t.server(o).HoldIn = false
	}
	t.r.w.Settle()
	t.alone(n)
	return true
}

// noteUnderComparison makes a write miss a copy after the copy has told its digest, and before the
// router has heard it.
func (t *storyRun) noteUnderComparison() bool {
	t.underComparison(func() {})
	return true
}

// markUnderComparison has the note of that collapse into a mark too: notes do when others are made.
func (t *storyRun) markUnderComparison() bool {
	t.underComparison(func() {
		key := t.key
		for i := range t.r.p.Keys {
			t.turnTo(i)
			t.do(command.Set)
		}
		t.turnTo(key)
		t.pass(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	})
	return true
}

func (t *storyRun) underComparison(also func()) {
	n := t.copies[0]
	t.server(n).HoldOut = true
	t.r.w.Router.Step(step.Input{Kind: step.InSweep})
	t.r.w.Settle()
	t.server(n).HoldIn = true
	t.do(command.Set)
	t.pass(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	also()
	t.server(n).HoldOut = false
	t.r.w.Settle()
	t.alone(n)
}

// wroteBefore is the volume of every copy having a write of another router, of an earlier release.
// It was carried out; so a write that comes after it must hide it.
func (t *storyRun) wroteBefore() bool {
	if !t.needs(register) || t.r.waiting[t.key] > 0 || !t.linked(t.copies...) {
		return false
	}
	k := &t.r.p.Keys[t.key]
	foreign := t.anotherRouters(k, t.copies...)
	if foreign == nil {
		return false
	}
	first := t.do(command.Set)
	buffered := t.r.note(k).Record
	second := t.do(command.Get)
	if buffered || !done(first) && !done(second) { // nobody is sure that this router knows of it
		foreign.Unknown, foreign.Ended, foreign.High = true, math.MaxInt64, math.MaxInt64
	}
	return true
}

// weather changes what happens to frames to and from servers.
func (t *storyRun) weather(servers []int, to, from sim.Weather) {
	for _, n := range servers {
		t.server(n).SetWeather(to, from)
	}
}

// smallLost is a small value that got lost on its way, and a large one of the same key after it,
// which goes another way and arrives.
func (t *storyRun) smallLost() bool {
	if !t.needs(register) || t.r.waiting[t.key] > 0 {
		return false
	}
	k := &t.r.p.Keys[t.key]
	t.weather(t.copies, sim.Weather{Until: math.MaxInt64, Lost: 1000}, sim.Weather{})
	t.ask(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: t.value()})
	t.r.w.Settle()
	t.weather(t.copies, sim.Weather{}, sim.Weather{})
	large := append(t.value(), bytes.Repeat([]byte{'~'}, wire.LargeValue)...)
	t.ask(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: large})
	t.r.w.Settle()
	t.do(command.Get) // from which the servers see that they miss a frame
	t.pass(step.TickInterval)
	t.do(command.Get)
	return true
}

// anotherRouters puts a record of another router into copies; nil if one has something newer, or is
// owed it, or has just stopped.
func (t *storyRun) anotherRouters(k *Key, holders ...int) *oracle.Call {
	r := t.r
	value := fmt.Appendf(nil, "a%d.", r.tag)
	head := kv.Head{
		Version: kv.Version{Seq: uint64(r.w.Now().Wall+int64(2000+t.rng.IntN(10_000))) << 16, Router: foreignRouter}, Kind: kv.Live,
		Length: uint32(len(value)), Checksum: kv.Checksum(kv.Live, 0, value),
	}
	if note := r.note(k); r.forgotNewer(k, head) || note.Head.Newer(head) {
		return nil
	}
	for _, n := range holders {
		st := t.server(n).Store()
		if st == nil {
			return nil
		}
		if have, _ := st.Head(k.DB, k.Name); have.Newer(head) || !st.Flushed(k.DB).Less(head.Version) {
			return nil
		}
	}
	for _, n := range holders {
		srv, outcome := t.server(n), make([]replica.Outcome, 1)
		_, err := srv.Store().Apply([]replica.Write{{DB: k.DB, Key: k.Name, Head: head, Value: value}}, outcome)
		r.must(err)
		if outcome[0].Code != wire.Applied {
			r.failf("ASSERTED", string(k.Name), "a newer record was not applied: %d", outcome[0].Code)
		}
		srv.Persist()
	}
	r.clock += 2
	c := &oracle.Call{Client: oracle.MaxClients - 1, Key: t.key, Began: r.clock - 1, Ended: r.clock, Code: command.OK}
	c.In = step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: value}
	r.history.Calls = append(r.history.Calls, c)
	r.saw(stateForeign)
	return c
}
