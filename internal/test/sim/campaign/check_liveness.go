package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// slackMillis is the time that a reply may take beyond the deadlines, for ticks and link latency.
const slackMillis = 200

// livenessChecker checks that calls get timely replies, and errors only for a valid reason, while the
// router and their servers are healthy.
type livenessChecker struct {
	hints   int // hints created so far
	layout  kv.Version
	movedAt int64 // time in ms at which layout was first seen
}

// onCall stores in c the state that the checks of its reply will need.
func (h *livenessChecker) onCall(r *run, c *oracle.Call) {
	c.At, c.Mark = r.now(), h.hints
	if c.Key != oracle.AllKeys {
		c.Ahead, c.Before, c.Linked = r.inFlight[c.Key]-1, r.issued[c.Key], r.sessionCount(c.Key)
	}
	r.sampleHealth()
}

// onReply checks the latency and the error of a completed call, and counts the states that it shows.
func (h *livenessChecker) onReply(r *run, c *oracle.Call) {
	h.checkTimely(r, c)
	r.checkRefusal(c)
	switch {
	case c.Unknown:
		r.cover(stateUnknown)
	case c.Fault == fault.Busy || c.Fault == fault.NoBuffer:
		r.cover(stateBusy)
	case c.Fault == fault.NoServer:
		r.cover(stateNoServer)
	case c.Fault.Prefix() == fault.Starting.Prefix():
		r.cover(stateLoading)
	case c.In.Cmd == command.Set && h.hints > c.Mark:
		r.cover(stateRepliedAfterHint)
	}
}

// withinHardLimit reports whether a pending call may still be unanswered. A healthy router must reply
// whatever the state of its servers: it stops waiting at the deadline, and returns an error if no replica
// responds. Calls on one key may queue behind each other.
func (r *run) withinHardLimit(c *oracle.Call) bool {
	cfg := &r.p.Config
	limit := 3*(cfg.DeadlineMillis+cfg.AwayMillis) + int64(c.Ahead)*max(cfg.DeadlineMillis, cfg.AwayMillis) + slackMillis
	return r.now()-c.At <= limit || r.unhealthyAt[len(r.w.Servers)] >= c.At
}

// checkPending fails the run if a pending call is overdue: past the hard limit, or past its deadline
// although the router and its servers have been healthy since it was sent.
func (r *run) checkPending() {
	if r.out.Failure != nil || len(r.pending) == 0 {
		return
	}
	r.sampleHealth()
	now := r.now()
	limit := 2*r.p.Config.DeadlineMillis + slackMillis
	var late *oracle.Call
	for _, c := range r.pending {
		if now-c.At > limit && r.lastUnhealthy(c) < c.At && (late == nil || c.In.Tag < late.In.Tag) {
			late = c
		}
	}
	for _, c := range r.pending {
		if !r.withinHardLimit(c) && (late == nil || c.In.Tag < late.In.Tag) {
			late = c
		}
	}
	if late != nil {
		r.failf("LIVE", string(late.In.Key), "no answer after %d ms: %v", now-late.At, late)
	}
}

// markUnhealthy records that node i is unhealthy now. The router's index follows the servers'.
func (r *run) markUnhealthy(i int) { r.unhealthyAt[i], r.unhealthyClock[i] = r.now(), r.clock }

// lastUnhealthy returns when the router or a server of the call's key was last unhealthy, in ms. A router
// that suspects it was replaced counts as unhealthy, because it makes calls wait.
func (r *run) lastUnhealthy(c *oracle.Call) int64 {
	last := max(r.unhealthyAt[len(r.w.Servers)], r.routerDoubtAt)
	if c.Key == oracle.AllKeys {
		return last
	}
	if r.health.movedAt >= c.At { // any server may have had a replica
		return max(last, slices.Max(r.unhealthyAt))
	}
	p := r.p.Keys[c.Key].partition()
	for _, n := range r.w.Holders(p) {
		last = max(last, r.unhealthyAt[n])
	}
	return last
}

// sampleHealth records which nodes are unhealthy now.
func (r *run) sampleHealth() {
	now := r.now()
	if v := r.w.Version(); v != r.health.layout {
		r.health.layout, r.health.movedAt = v, now
	}
	for i, s := range r.w.Servers {
		if !s.Well() {
			r.markUnhealthy(i)
		}
	}
	if rt := r.w.Router; r.group != nil || rt.HoldSync || rt.Failed() || !rt.Serves() {
		r.markUnhealthy(len(r.w.Servers))
	}
	if r.internals().Vitals().Doubts {
		r.routerDoubtAt = now
	}
}

// checkTimely checks a completed call whose router and servers have been healthy since it was sent,
// regardless of other servers. The reply must meet the deadline, and must not blame a server that was
// connected throughout.
func (h *livenessChecker) checkTimely(r *run, c *oracle.Call) {
	r.sampleHealth()
	if c.Key == oracle.AllKeys || r.lastUnhealthy(c) >= c.At {
		return
	}
	if took := r.now() - c.At; took > 2*r.p.Config.DeadlineMillis+slackMillis {
		r.failf("LIVE", string(c.In.Key), "answered after %d ms, although its servers and the router were well: %v", took, c)
	}
	if (c.Unknown || c.Fault == fault.NoServer) && c.Linked != 0 && c.Linked == r.sessionCount(c.Key) {
		r.failf("LIVE", string(c.In.Key), "%s, although its servers and the router were well: %v", c.Fault.Prefix(), c)
	}
	if c.Fault == fault.OK && r.otherServerUnhealthy(c) {
		r.cover(stateServedDuringFault)
	}
}

// replicasConnected reports whether the router has a session with every server of a key.
func (r *run) replicasConnected(key int) bool {
	p := r.p.Keys[key].partition()
	for _, n := range r.w.Holders(p) {
		if !r.internals().Contact(n).Connected {
			return false
		}
	}
	return true
}

// otherServerUnhealthy reports whether a server without a replica of the call's key has been unhealthy
// since the call was sent.
func (r *run) otherServerUnhealthy(c *oracle.Call) bool {
	for i, at := range r.unhealthyAt[:len(r.w.Servers)] {
		if at >= c.At && !r.w.Holds(r.p.Keys[c.Key].partition(), placement.Server(i)) {
			return true
		}
	}
	return false
}
