package campaign

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// clientWorkload simulates the clients. It routes their single-key calls to a router, and passes each call
// and reply to the call log and the checkers.
type clientWorkload struct {
	*env
	calls    *callLog
	model    *replicaModel
	liveness *livenessChecker
	expiry   *expiryChecker
	scripts  *scriptChecker

	collections *collectionWorkload

	connIDs  []step.ConnID // by client; the last one sends the flushes
	lastConn uint64
	routes   routes
}

func newClientWorkload(
	e *env, calls *callLog, model *replicaModel, liveness *livenessChecker, expiry *expiryChecker,
	collections *collectionWorkload, scripts *scriptChecker,
) *clientWorkload {
	return &clientWorkload{
		env: e, calls: calls, model: model, liveness: liveness, expiry: expiry, collections: collections, scripts: scripts,
		connIDs: make([]step.ConnID, e.p.Clients+1),
	}
}

// connect gives a client a new connection.
func (cw *clientWorkload) connect(client int) {
	cw.lastConn++
	cw.connIDs[client] = step.ConnID(cw.lastConn)
}

// disconnect drops a client's connection, abandons its pending calls and reconnects it. It reports whether
// any calls were pending.
func (cw *clientWorkload) disconnect(client int) bool {
	lost := 0
	for _, c := range cw.calls.history.Calls {
		if c.Client == client && c.Pending() {
			if cw.calls.pending[c.In.Tag] == c {
				cw.calls.abandoned[c.In.Tag] = true
			} else {
				cw.calls.deposed.abandoned[c.In.Tag] = true
			}
			cw.calls.markUnknown(c)
			lost++
		}
	}
	if lost > 0 {
		cw.cover(stateVanished)
	}
	cw.tracef("client %d vanishes with %d calls", client, lost)
	cw.connect(client)
	return lost > 0
}

// sendCall sends a call to its client's router, and reports whether it was sent.
func (cw *clientWorkload) sendCall(call *oracle.Call) bool { return cw.sendCalls(call.Client, *call) }

// sendCalls passes a client's calls to its router in one step, and reports whether any was sent.
func (cw *clientWorkload) sendCalls(client int, calls ...oracle.Call) bool {
	rt := cw.routerFor(client)
	if rt == nil || !rt.Accepts() {
		return false
	}
	var inputs []step.Input
	cw.w.As(rt, func() {
		for i := range calls {
			if c := cw.beginCall(&calls[i]); c != nil {
				inputs = append(inputs, c.Request())
			}
		}
	})
	if len(inputs) > 0 {
		rt.Request(inputs...)
	}
	return len(inputs) > 0
}

// beginCall records the start of a call in the history. It returns nil if the call must be skipped.
func (cw *clientWorkload) beginCall(call *oracle.Call) *oracle.Call {
	if cw.calls.tooConcurrent(call) || !cw.healing && cw.p.Excluded.excludes(call) {
		return nil
	}
	c := new(oracle.Call)
	*c = *call
	cw.tag++
	cw.clock++
	c.In.Kind, c.In.Conn, c.In.Tag = step.InRequest, cw.connIDs[c.Client], cw.tag
	c.Began, c.Ended = cw.clock, math.MaxInt64
	if c.In.Flags&command.PXAT != 0 && c.In.N != pastExpiry {
		c.In.N += cw.w.Now().Wall
	}
	if c.In.Cmd == command.GetRange {
		c.In.M = -1 // the whole value
	}
	if c.In.Op == step.OpCount {
		c.Partitions = cw.partitionsToCount(&c.In)
	}
	cw.expiry.recordOffset()
	c.Low, c.High = cw.internals().Vitals().Expiry, math.MaxInt64
	cw.calls.pending[cw.tag] = c
	cw.calls.history.Calls = append(cw.calls.history.Calls, c)
	cw.calls.addInFlight(c, +1)
	cw.liveness.onCall(c)
	if cw.trace {
		cw.tracef("%s", c)
	}
	return c
}

// handleReply completes the pending call that a reply belongs to, and checks the reply.
func (cw *clientWorkload) handleReply(rp step.Reply, b []byte) {
	cw.count(cw.chooseLiveShare(), false) // until countLiveReply
	if cw.scripts.handleReply(&rp) || cw.collections.handleReply(&rp, b) {
		return
	}
	c := cw.calls.pending[rp.Tag]
	if c == nil {
		if !cw.calls.abandoned[rp.Tag] {
			cw.failf("ASSERTED", "", "request %d got a second reply, or was never sent", rp.Tag)
		}
		delete(cw.calls.abandoned, rp.Tag)
		return
	}
	delete(cw.calls.pending, rp.Tag)
	cw.calls.addInFlight(c, -1)
	cw.clock++
	if cw.calls.deposed.running && rp.Code != step.ReplyFault {
		cw.failf("FRESH", string(c.In.Key), "the deposed router still serves requests: %s", c)
	}
	if rp.Code == step.ReplyFault {
		c.Fault, c.Unknown, c.NoEffect = rp.Fault, rp.Fault == fault.Unknown, rp.Fault != fault.Unknown
		cw.out.Replies[rp.Fault.Prefix()]++
		if cmd := c.In.Cmd; c.Unknown && (cmd == command.Get || cmd == command.GetRange || cmd == oracle.Head) {
			c.ExpiredBy = cw.internals().Vitals().Expiry
		}
	} else {
		cw.out.Replies["answered"]++
		cw.count(judgedRegisters, false) // until checkFinalState has passed
		c.Ended, c.High = cw.clock, cw.internals().Vitals().Expiry
		c.Code, c.Text, c.Value, c.N = rp.Code, rp.Text, string(b), rp.N
		if c.In.Cmd == command.GetRange && len(b) == 0 {
			c.Code = command.Nil // no client writes an empty value
		}
		cw.expiry.recordOffset()
		cw.coverReply(c)
		if rp.Code == oracle.HeadCode {
			h := oracle.DecodeHead(b)
			h.Expiry = cw.expiry.checkReportedExpiry(&h, c)
			cw.resolveHeadReply(c, &h)
		}
		if rp.Code == step.ReplyList {
			cw.expandListReply(c, kv.Hash(rp.N), b)
		}
		if rp.Code == step.ReplyCount {
			cw.expandCountReply(c, b)
		}
	}
	cw.liveness.onReply(c)
	if cw.trace {
		cw.tracef("%s", c)
	}
}

// routes records the core that each client is connected to. All pending calls of a client are at that core.
type routes struct {
	rng     *rand.Rand
	clients [oracle.MaxClients]*sim.Router
	forced  *sim.Router // if set, gets all calls; otherwise any leader does
}

// coverReply counts the states that a reply to a client shows.
func (cw *clientWorkload) coverReply(c *oracle.Call) {
	if c.Text == command.ErrTooLong {
		cw.cover(stateTooLong)
	}
}

// setWithAbsoluteExpiry writes the step's key with PXAT, millis from now on the wall clock.
func (cw *clientWorkload) setWithAbsoluteExpiry(s *Step, millis int64) {
	k := &cw.p.Keys[s.Key]
	if k.Class != expiring {
		return
	}
	cw.sendCall(&oracle.Call{Client: int(s.Roll) % cw.p.Clients, Key: s.Key, In: step.Input{
		Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: pipelineValue(s, int(cw.tag)), Flags: command.PXAT, N: millis},
	}})
	cw.w.Settle()
}

// readKeys has a client read every key.
func (cw *clientWorkload) readKeys(client int) {
	for i := range cw.p.Keys {
		k := &cw.p.Keys[i]
		cw.sendCall(&oracle.Call{Client: client, Key: i, In: step.Input{Cmd: command.Get, DB: k.DB, Key: k.Name}})
	}
}

// writeKeys has one client set, delete or increment every key. Values start with prefix.
func (cw *clientWorkload) writeKeys(s *Step, name string) {
	for i := range cw.p.Keys {
		k := &cw.p.Keys[i]
		in := step.Input{Cmd: command.Set, DB: k.DB, Key: k.Name, Args: command.Args{Value: fmt.Appendf(nil, "%s%d.", name, s.Roll)}}
		switch roll := s.Roll >> (i % 8); {
		case roll%4 == 0:
			in.Cmd, in.Value = command.Del, nil
		case k.Class == counter:
			in.Cmd, in.Value, in.N = command.IncrBy, nil, 1
		}
		// Two steps can have the same roll.
		hasValue := func(c *oracle.Call) bool { return c.Key == i && bytes.Equal(c.In.Value, in.Value) }
		repeats := in.Cmd == command.Set && slices.ContainsFunc(cw.calls.history.Calls, hasValue)
		cw.sendCall(&oracle.Call{Client: int(s.Roll>>16) % cw.p.Clients, Key: i, In: in, Repeats: repeats})
	}
}

// readAll reads every key, which adds its final state to the history.
func (cw *clientWorkload) readAll() {
	for i := range cw.p.Keys {
		k := &cw.p.Keys[i]
		cw.sendCall(&oracle.Call{Key: i, In: step.Input{Cmd: command.Get, DB: k.DB, Key: k.Name}})
		cw.w.Settle()
		// Reads wait just after a pause of the router, and together they would exceed a tiny operation limit.
		for waited := int64(0); !cw.p.hasHighLimits() && len(cw.calls.pending) > 0 && waited < cw.p.serveMillis(); waited += step.TickInterval {
			cw.w.Pass(step.TickInterval)
		}
		if last := cw.calls.history.Calls[len(cw.calls.history.Calls)-1]; last.NoEffect && cw.out.Failure == nil {
			cw.failf("LIVE", string(k.Name), "a read fails after healing: %s", last.Fault.Prefix())
		}
	}
}

// routerFor returns the router that gets a client's next call, or nil. With three routers that is any
// leader. A client with pending calls mostly keeps its connection; sometimes it times out and reconnects.
func (cw *clientWorkload) routerFor(client int) *sim.Router {
	if cw.group == nil {
		return cw.w.Router
	}
	at, next := &cw.routes.clients[client], cmp.Or(cw.routes.forced, cw.group.AnyLeader())
	if next != nil && next != *at && cw.calls.hasPending(client) {
		if cw.routes.forced == nil && cw.routes.rng.IntN(4) > 0 {
			return *at
		}
		cw.disconnect(client)
	}
	if next != nil {
		*at = next
	}
	return next
}

// onCoreEnd ends the calls at the core that is being discarded: their outcome is unknown.
func (cw *clientWorkload) onCoreEnd() {
	rt := cw.w.Router
	cw.expiry.recordOffset()
	for _, c := range cw.calls.pending { //lint:order each ends alike
		if cw.routes.clients[c.Client] == rt {
			cw.calls.orphanCall(c)
		}
	}
}
