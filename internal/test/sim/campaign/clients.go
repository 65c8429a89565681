package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// These limits keep a key's history checkable: the cost is exponential in the number of concurrent calls.
// maxClients bounds the clients with pending calls on one key, and maxPending those calls.
const (
	maxClients        = 4
	maxPending        = 10_000
	maxPendingCounter = 6 // for a counter, whose calls of unknown outcome are indistinguishable
)

// connect gives a client a new connection.
func (r *run) connect(client int) {
	r.lastConn++
	r.connIDs[client] = step.ConnID(r.lastConn)
}

// disconnect drops a client's connection, abandons its pending calls and reconnects it. It reports whether
// any calls were pending.
func (r *run) disconnect(client int) bool {
	lost := 0
	for _, c := range r.history.Calls {
		if c.Client == client && c.Pending() {
			if r.pending[c.In.Tag] == c {
				r.abandoned[c.In.Tag] = true
			} else {
				r.deposed.abandoned[c.In.Tag] = true
			}
			r.markUnknown(c)
			lost++
		}
	}
	if lost > 0 {
		r.cover(stateVanished)
	}
	r.tracef("client %d vanishes with %d calls", client, lost)
	r.connect(client)
	return lost > 0
}

// markUnknown ends a pending call with an unknown outcome.
func (r *run) markUnknown(c *oracle.Call) {
	c.Unknown = true
	delete(r.pending, c.In.Tag)
	delete(r.deposed.pending, c.In.Tag)
	r.addInFlight(c, -1)
}

// addInFlight adjusts the count of pending calls for each key that c touches.
func (r *run) addInFlight(c *oracle.Call, by int) {
	for i := range r.inFlight {
		if c.Key == i || c.Key == oracle.AllKeys && r.p.Keys[i].DB == c.In.DB {
			r.inFlight[i] += by
			r.issued[i] += max(0, by)
		}
	}
}

// tooConcurrent reports whether another call would make the key's history too expensive to check.
func (r *run) tooConcurrent(c *oracle.Call) bool {
	if c.Key == oracle.AllKeys {
		return false
	}
	n := r.inFlight[c.Key]
	if n == 0 {
		return false
	}
	if r.p.Keys[c.Key].Class == counter && n >= maxPendingCounter || n >= maxPending {
		return true
	}
	others := [oracle.MaxClients]bool{}
	count := 0
	for _, o := range r.history.Calls[max(0, len(r.history.Calls)-300):] {
		if o.Key == c.Key && o.Pending() && o.Client != c.Client && !others[o.Client] {
			others[o.Client] = true
			count++
		}
	}
	return count >= maxClients
}

// sendCall sends a call to its client's router, and reports whether it was sent.
func (r *run) sendCall(call *oracle.Call) bool { return r.sendCalls(call.Client, *call) }

// sendCalls passes a client's calls to its router in one step, and reports whether any was sent.
func (r *run) sendCalls(client int, calls ...oracle.Call) bool {
	rt := r.routerFor(client)
	if rt == nil || !rt.Accepts() {
		return false
	}
	var inputs []step.Input
	r.w.As(rt, func() {
		for i := range calls {
			if c := r.beginCall(&calls[i]); c != nil {
				inputs = append(inputs, c.Asked())
			}
		}
	})
	if len(inputs) > 0 {
		rt.Request(inputs...)
	}
	return len(inputs) > 0
}

// beginCall records the start of a call in the history. It returns nil if the call must be skipped.
func (r *run) beginCall(call *oracle.Call) *oracle.Call {
	if r.tooConcurrent(call) || !r.volume.healing && r.p.Silent.excludes(call) {
		return nil
	}
	c := new(oracle.Call)
	*c = *call
	r.tag++
	r.clock++
	c.In.Kind, c.In.Conn, c.In.Tag = step.InRequest, r.connIDs[c.Client], r.tag
	c.Began, c.Ended = r.clock, math.MaxInt64
	if c.In.Flags&command.PXAT != 0 && c.In.N != pastExpiry {
		c.In.N += r.w.Now().Wall
	}
	if c.In.Cmd == command.GetRange {
		c.In.M = -1 // the whole value
	}
	r.recordOffset()
	c.Low, c.High = r.internals().Vitals().Expiry, math.MaxInt64
	r.pending[r.tag] = c
	r.history.Calls = append(r.history.Calls, c)
	r.addInFlight(c, +1)
	r.health.onCall(r, c)
	if r.trace {
		r.tracef("%s", c)
	}
	return c
}

// handleReply completes the pending call that a reply belongs to, and checks the reply.
func (r *run) handleReply(rp step.Reply, b []byte) {
	if r.handleMultiKeyReply(&rp, b) {
		return
	}
	c := r.pending[rp.Tag]
	if c == nil {
		if !r.abandoned[rp.Tag] {
			r.failf("ASSERTED", "", "request %d was answered twice, or never asked", rp.Tag)
		}
		delete(r.abandoned, rp.Tag)
		return
	}
	delete(r.pending, rp.Tag)
	r.addInFlight(c, -1)
	r.clock++
	if r.deposed.running && rp.Code != step.ReplyFault {
		r.failf("FRESH", string(c.In.Key), "the router that was replaced still answers: %s", c)
	}
	if rp.Code == step.ReplyFault {
		c.Fault, c.Unknown, c.Nothing = rp.Fault, rp.Fault == fault.Unknown, rp.Fault != fault.Unknown
		r.out.Answers[rp.Fault.Prefix()]++
	} else {
		r.out.Answers["answered"]++
		c.Ended, c.High = r.clock, r.internals().Vitals().Expiry
		c.Code, c.Text, c.Value, c.N = rp.Code, rp.Text, string(b), rp.N
		if c.In.Cmd == command.GetRange && len(b) == 0 {
			c.Code = command.Nil // no client writes an empty value
		}
		r.recordOffset()
		r.coverReply(c)
		if rp.Code == oracle.HeadCode {
			h := oracle.DecodeHead(b)
			h.Expiry = r.checkReportedExpiry(&h, c)
			r.resolveHeadReply(c, &h)
		}
		if rp.Code == step.ReplyList {
			r.expandListReply(c, kv.Hash(rp.N), b)
		}
	}
	r.health.onReply(r, c)
	if r.trace {
		r.tracef("%s", c)
	}
}

// orphanAll ends all pending calls with an unknown outcome. Call it when the router dies.
func (r *run) orphanAll() {
	for _, c := range r.history.Calls {
		if c.Pending() && r.pending[c.In.Tag] == c {
			r.orphanCall(c)
		}
	}
	clear(r.abandoned)
}

func (r *run) orphanCall(c *oracle.Call) {
	r.markUnknown(c)
	c.Lost = r.clock
	r.out.Answers["lost with the router"]++
}
