package campaign

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// fill takes what is left of the room of lanes that are held with reads.
func (t *storyRun) fill() {
	for range t.r.p.Config.LaneOperations {
		t.send(command.Get)
	}
	t.r.w.Settle()
}

// fullLane asks for what a write under way has changed, while the copies that it is under way to
// have no room for a question.
func (t *storyRun) fullLane() bool {
	all := t.rng.IntN(2) == 0
	if !all {
		t.needs(counter)
	}
	k, away := &t.r.p.Keys[t.key], t.copies
	if !all {
		away = t.copies[:1]
	}
	t.leave(away...)
	t.change(k)
	t.r.w.Settle()
	t.back(away...)
	for _, n := range away {
		t.server(n).HoldIn = true
	}
	t.send(command.Set)
	t.fill()
	if !all {
		for _, n := range t.others(away[0]) {
			t.cut(n)
		}
		t.r.w.Settle()
	}
	t.change(k)
	t.send(command.Get)
	t.r.w.Settle()
	t.back(t.copies...)
	t.do(command.Get)
	return true
}

// change asks for something that depends on what is stored, if the key is one for that.
func (t *storyRun) change(k *Key) {
	switch k.Class {
	case counter:
		t.ask(step.Input{Cmd: command.IncrBy, DB: k.DB, Key: k.Name, N: 1})
	case register:
		t.ask(step.Input{Cmd: command.Append, DB: k.DB, Key: k.Name, Value: t.value()})
	default:
		t.send(command.Set)
	}
}

// collapseUnderWrite makes a newer write miss a copy to which an older one is under way, and its
// note collapse.
func (t *storyRun) collapseUnderWrite() bool {
	n := t.copies[0]
	t.server(n).HoldIn = true
	t.send(command.Set)
	t.fill()
	t.do(command.Set)
	t.pass(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	t.leave(n)
	t.leave(t.others(n)...)
	t.do(command.Get)
	return true
}

// hungDisks writes more than the buffer may hold while nobody's disk answers, though everybody is
// there.
func (t *storyRun) hungDisks() bool {
	cfg := &t.r.p.Config
	t.needs(register)
	k := &t.r.p.Keys[t.key]
	if k.Class == counter {
		return false
	}
	for _, n := range t.copies {
		t.server(n).HoldSync = true
	}
	for range 3 {
		t.do(command.Set)
		t.pass(cfg.DeadlineMillis + 2*step.TickInterval)
	}
	for _, s := range t.r.w.Router.Servers() {
		for _, n := range t.copies {
			if int(s.Number) == n && !s.Slow {
				return false
			}
		}
	}
	before := t.r.inside().Vitals().Buffered
	t.ask(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Value: append(t.value(), bytes.Repeat([]byte{'~'}, int(cfg.BufferCap))...)})
	t.r.w.Settle()
	t.pass(cfg.DeadlineMillis + 2*step.TickInterval)
	if after := t.r.inside().Vitals().Buffered; after > max(before, cfg.BufferCap) {
		t.r.failf("BOUNDED", "", "%d bytes are buffered while all disks hang, the cap is %d", after, cfg.BufferCap)
	}
	return true
}

// pausedRouter lets the router stand still while the answers to a write wait for it, which has
// missed no copy by then: there is no other write of the key, and nothing on its way that an
// earlier fault has touched.
func (t *storyRun) pausedRouter() bool {
	cfg := &t.r.p.Config
	pause := cfg.DeadlineMillis + 100
	if !t.unhindered() || t.r.waiting[t.key] > 0 {
		return false
	}
	servers := t.r.w.Router.Servers() // none: the router is too busy to tell
	full := func(s status.ServerStatus) bool {
		return s.Room != wire.RoomAvailable && slices.Contains(t.copies, int(s.Number))
	}
	if len(servers) == 0 || slices.ContainsFunc(servers, full) {
		return false
	}
	for range 4 { // answers enough to judge now whom an earlier fault has slowed down
		t.do(command.Set)
	}
	t.pass(cfg.DeadlineMillis)
	for _, n := range t.copies {
		t.server(n).HoldOut = true
	}
	c := t.do(command.Set)
	before := t.noted() // a slow copy, or one whose lane is full, misses it at once
	t.r.w.PauseRouter(pause)
	t.r.w.Router.Step(step.Input{Kind: step.InTick})
	for _, n := range t.copies {
		t.server(n).HoldOut = false
	}
	t.r.w.Settle()
	if c != nil && t.noted() && !before {
		t.r.failf("LIVE", string(c.In.Key), "a pause of the router for %d ms made a copy owed: %s", pause, c)
	}
	return true
}

// idlePipeline sends a pipeline after a time in which the clock went past its ceiling.
func (t *storyRun) idlePipeline() bool {
	k := &t.r.p.Keys[t.key]
	t.pass(5000)
	t.r.w.Router.HoldSync = t.rng.IntN(2) == 0
	for range 3 + t.rng.IntN(4) {
		switch t.rng.IntN(3) {
		case 0:
			t.send(command.Get)
		case 1:
			t.change(k)
		default:
			t.send(command.Set)
		}
	}
	t.r.w.Router.HoldSync = false
	t.r.w.Settle()
	return true
}

// paidWhileAsked is a key that is asked for before its copies are paid what the journal alone has.
// One of them has no room for it. Before it says so, the others are paid, and the journal lets go
// of the record: what they answered before does not tell that it is lost.
func (t *storyRun) paidWhileAsked() bool {
	n, rest := t.copies[0], t.others(t.copies[0])
	t.server(n).Disk.Room = wire.Full
	t.leave(rest...)
	t.pass(t.r.p.Config.HeartbeatMillis + step.TickInterval)
	if !done(t.do(command.Set)) || !t.back(rest...) {
		return false
	}
	t.server(n).HoldOut = true
	t.do(command.Get)
	t.pass(2 * step.TickInterval)
	t.server(n).HoldOut = false
	t.r.w.Settle()
	return true
}

// throng is many small things that happen to one key and its copies.
func (t *storyRun) throng() bool {
	r, k, rt := t.r, &t.r.p.Keys[t.key], t.r.w.Router
	for range 15 + t.rng.IntN(30) {
		n := t.copies[t.rng.IntN(len(t.copies))]
		srv := t.server(n)
		switch t.rng.IntN(17) {
		case 0, 1, 2:
			t.send(command.Set)
		case 3, 4:
			t.send(command.Get)
		case 5:
			t.send(command.Del)
		case 6:
			t.change(k)
		case 7:
			srv.HoldIn = !srv.HoldIn
		case 8:
			srv.HoldOut = !srv.HoldOut
		case 9:
			srv.HoldSync = !srv.HoldSync
		case 10:
			srv.ReceiveSome(1 + t.rng.IntN(2))
			srv.Sync()
		case 11:
			srv.DeliverSome(1 + t.rng.IntN(2))
		case 12:
			rt.HoldSync = !rt.HoldSync
		case 13:
			t.pass([]int64{step.TickInterval, 3 * step.TickInterval, r.p.Config.DeadlineMillis}[t.rng.IntN(3)])
		case 14:
			srv.HangUp()
			srv.Unplugged = t.rng.IntN(2) == 0
		case 15:
			srv.Release()
			r.w.Settle()
		case 16:
			t.upset(n)
		}
	}
	rt.HoldSync = false
	r.w.Settle()
	return true
}

// value is unique in the run.
func (t *storyRun) value() []byte { return fmt.Appendf(nil, "s%d.", t.r.tag) }

// ask sends a request without letting anything happen; nil if it could not be sent.
func (t *storyRun) ask(in step.Input) *oracle.Call {
	t.trouble()
	before := len(t.r.history.Calls)
	t.r.ask(&oracle.Call{Client: t.client, Key: t.key, In: in})
	if len(t.r.history.Calls) == before {
		return nil
	}
	return t.r.history.Calls[before]
}
