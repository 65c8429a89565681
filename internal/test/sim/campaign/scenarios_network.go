package campaign

import (
	"bytes"
	"fmt"
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Scenarios with late or lost frames, and with records from another router.

// reconnectAndRead drops server n's link with all frames in flight, and then reads the key from n alone.
func (t *scenario) reconnectAndRead(n int) {
	t.unplug(n)
	t.unplug(t.others(n)...)
	t.bringBack(n)
	t.do(command.Get)
}

// lateResponse delivers the response to a write after its deadline, while a newer write of the key is in
// flight.
func lateResponse(t *scenario) bool {
	if len(t.replicas) < 2 {
		return false
	}
	n := t.replicas[0]
	t.server(n).HoldOut = true
	t.do(command.Set)
	t.advance(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	for _, o := range t.replicas {
		t.server(o).HoldIn = true
	}
	t.send(command.Set)
	t.server(n).HoldOut = false
	t.r.w.Settle()
	for _, o := range t.others(n) {
		t.server(o).HoldIn = false
	}
	t.r.w.Settle()
	t.reconnectAndRead(n)
	return true
}

// hintDuringSweep makes a replica miss a write after it has sent its digest, but before the router has
// received it.
func hintDuringSweep(t *scenario) bool {
	t.missWriteDuringSweep(func() {})
	return true
}

// dirtyDuringSweep is like hintDuringSweep, but adds more hints so that they collapse into a dirty flag.
func dirtyDuringSweep(t *scenario) bool {
	t.missWriteDuringSweep(func() {
		key := t.key
		for i := range t.r.p.Keys {
			t.selectKey(i)
			t.do(command.Set)
		}
		t.selectKey(key)
		t.advance(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	})
	return true
}

func (t *scenario) missWriteDuringSweep(also func()) {
	n := t.replicas[0]
	t.server(n).HoldOut = true
	t.r.w.Router.Step(step.Input{Kind: step.InSweep})
	t.r.w.Settle()
	t.server(n).HoldIn = true
	t.do(command.Set)
	t.advance(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	also()
	t.server(n).HoldOut = false
	t.r.w.Settle()
	t.reconnectAndRead(n)
}

// foreignWrite gives every replica a record from another router, of an earlier release. That write
// succeeded, so a later write must supersede it.
func foreignWrite(t *scenario) bool {
	if !t.selectClass(register) || t.r.calls.inFlight[t.key] > 0 || !t.linked(t.replicas...) {
		return false
	}
	k := &t.r.p.Keys[t.key]
	foreign := t.writeForeignRecord(k, t.replicas...)
	if foreign == nil {
		return false
	}
	first := t.do(command.Set)
	buffered := t.r.hint(k).Record
	second := t.do(command.Get)
	if buffered || !succeeded(first) && !succeeded(second) { // this router may not have seen the record
		foreign.Unknown, foreign.Ended, foreign.High = true, math.MaxInt64, math.MaxInt64
	}
	return true
}

// setLinks sets the network conditions to and from servers.
func (t *scenario) setLinks(servers []int, to, from sim.NetworkFaults) {
	for _, n := range servers {
		t.server(n).SetNetworkFaults(to, from)
	}
}

// smallValueLostBeforeLarge loses the frame of a small value. A large value for the same key follows on
// another path, and arrives.
func smallValueLostBeforeLarge(t *scenario) bool {
	if !t.selectClass(register) || t.r.calls.inFlight[t.key] > 0 {
		return false
	}
	k := &t.r.p.Keys[t.key]
	t.setLinks(t.replicas, sim.NetworkFaults{Until: math.MaxInt64, Lost: 1000}, sim.NetworkFaults{})
	t.sendInput(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: t.uniqueValue()}})
	t.r.w.Settle()
	t.setLinks(t.replicas, sim.NetworkFaults{}, sim.NetworkFaults{})
	large := append(t.uniqueValue(), bytes.Repeat([]byte{'~'}, wire.LargeValue)...)
	t.sendInput(step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: large}})
	t.r.w.Settle()
	t.do(command.Get) // this frame reveals the sequence gap to the servers
	t.advance(step.TickInterval)
	t.do(command.Get)
	return true
}

// writeForeignRecord writes another router's record directly to the given replicas, and returns its call in
// the history. It returns nil if a newer record or hint exists, or if one of the servers has just stopped.
func (t *scenario) writeForeignRecord(k *Key, holders ...int) *oracle.Call {
	r := t.r
	value := fmt.Appendf(nil, "a%d.", r.tag)
	head, ok := makeForeignHead(r.w.Now().Wall+int64(2000+t.rng.IntN(10_000)), value)
	if !ok {
		return nil
	}
	if hint := r.hint(k); r.model.collectedNewer(k, head) || hint.Head.Newer(head) {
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
	c.In = step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: value}}
	r.calls.history.Calls = append(r.calls.history.Calls, c)
	r.cover(stateForeign)
	return c
}
