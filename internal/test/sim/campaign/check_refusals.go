package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Checks that the router rejects calls only for a valid reason.

// contendedCalls is the number of overlapping calls on a key at which a call may run out of retries.
const contendedCalls = 8

// checkRefusal checks that a rejected call had a valid reason, if its router and servers have been healthy
// and connected since it was sent. The valid reasons are:
//
//   - The operation limit is reached or a lane is full, in runs with small limits.
//   - The buffer or the request table is full, in runs with small limits or while the journal's disk is
//     full. A server of the key must also be slow, dirty or full, since a write that all replicas accept
//     needs no space there.
//   - The key kept changing during the call, which requires many concurrent calls or another router.
//   - The router was paused. It may not know whether it was replaced, or may not have read the responses
//     that arrived meanwhile, which then look late.
//   - A fault has corrupted a record of the key.
//   - A long script made all databases wait, in runs with a threshold for BUSY.
//
// A router whose journal has failed, or that is not serving, is unhealthy. A server that has just returned
// does not count as connected throughout. checkRefusal reports whether it has judged the call.
func (lc *livenessChecker) checkRefusal(c *oracle.Call) (judged bool) {
	if c.Fault == fault.NoSpace {
		lc.countExcuse(excusedNoSpace)
		lc.checkNoSpaceRefusal(c)
		return true
	}
	if lc.group != nil {
		return false
	}
	metFault := c.Key == oracle.AllKeys || lc.unhealthySince(c) || c.Linked == 0 || c.Linked != lc.sumLinks(c.Key) ||
		lc.routerDoubtAt >= c.At
	judged = !metFault && !lc.mayBeAtCapacity(c)
	lc.count(judgedRefusals, judged)
	switch {
	case !c.NoEffect, metFault:
	case judged:
		lc.checkRefusalReason(c)
	default:
		lc.countExcuse(excusedLimit)
	}
	return judged
}

// checkRefusalReason checks a rejected call that has met neither a fault nor a limit.
func (lc *livenessChecker) checkRefusalReason(c *oracle.Call) {
	switch c.Fault {
	case fault.Busy, fault.NoBuffer:
		foreign := func(o *oracle.Call) bool {
			return o.Key == c.Key && o.In.Tag == 0 && o.In.Cmd == command.Set && !o.Repeats
		}
		if c.Ahead+lc.calls.issued[c.Key]-c.Before >= contendedCalls || slices.ContainsFunc(lc.calls.history.Calls, foreign) {
			lc.countExcuse(excusedContention)
			return
		}
	case fault.ScriptBusy, fault.FunctionBusy:
		if lc.p.BusyMillis > 0 && lc.blockedAt >= c.At {
			lc.countExcuse(excusedBusyScript)
			return
		}
	case fault.Corrupt:
		if lc.isExcused(&lc.p.Keys[c.Key], func(x excuse) bool { return x.corrupt }) {
			return
		}
	}
	lc.failf("LIVE", string(c.In.Key), "%s without a valid reason: its servers and the router were healthy, and no limit was reached: %v", c.Fault.Prefix(), c)
}

// checkNoSpaceRefusal checks an OOM reply: every server of the key must have been full. If a server with
// free space is down, the buffer takes its place, and may be full too. A command that needs no space must
// never get OOM.
func (lc *livenessChecker) checkNoSpaceRefusal(c *oracle.Call) {
	full := 0
	for _, n := range lc.serversOf(c.Key) {
		if lc.wasFull(n, c) {
			full++
		}
	}
	small := lc.bufferMayBeFull(c)
	needs := c.In.Cmd == command.Set || c.In.Cmd == command.Append || c.In.Cmd == command.IncrBy
	if needs && lc.movedAt >= c.At && slices.Max(lc.diskFullAt) != never {
		return // the key may have had other servers
	}
	if !needs || full == 0 || full < len(lc.serversOf(c.Key)) && !small {
		lc.failf("LIVE", string(c.In.Key), "OOM without a valid reason: %d of its servers were full: %v", full, c)
	}
}

// wasFull reports whether the router may have considered server n full during the call. Its information
// lasts until the next heartbeat response or the end of the session, and a paused router sees neither.
func (lc *livenessChecker) wasFull(n placement.Server, c *oracle.Call) bool {
	cfg := &lc.p.Config
	since := c.At - cfg.AwayMillis - max(cfg.AwayMillis, cfg.PatienceMillis) - cfg.HeartbeatMillis
	return lc.diskFullAt[n] >= since || lc.diskFullAt[n] != never && lc.routerDoubtAt >= since || lc.w.Servers[n].Disk.Capacity != wire.CapacityAvailable
}

// unhealthySince reports whether the router or a server of the call's key was unhealthy when the call was
// sent, or at any time since.
func (lc *livenessChecker) unhealthySince(c *oracle.Call) bool {
	unhealthy := func(n placement.Server) bool { return lc.unhealthyClock[n] >= c.Began }
	return unhealthy(placement.Server(len(lc.w.Servers))) || slices.ContainsFunc(lc.serversOf(c.Key), unhealthy)
}

// mayBeAtCapacity reports whether some limit may be reached, given the run's parameters and the state of
// the servers of the call's key.
func (lc *livenessChecker) mayBeAtCapacity(c *oracle.Call) bool {
	buffers := slices.ContainsFunc(lc.serversOf(c.Key), func(n placement.Server) bool {
		return lc.internals().Contact(n).Slow || lc.isDirty(n, &lc.p.Keys[c.Key]) || lc.wasFull(n, c)
	})
	return !lc.p.hasHighLimits() || buffers && lc.bufferMayBeFull(c)
}

// bufferMayBeFull reports whether the buffer, the request table or the journal's disk may be full.
func (lc *livenessChecker) bufferMayBeFull(c *oracle.Call) bool {
	return lc.p.Config.BufferCap < unlimitedBytes || lc.p.Config.TableBudget < unlimitedBytes || lc.w.Config.JournalRoom == 0 || lc.journalSpaceClock >= c.Began
}

// hasHighLimits reports whether the lane and operation limits are too high to be reached.
func (p *Params) hasHighLimits() bool {
	const many = 1 << 16
	return p.Config.LaneOperations >= many && p.Config.LaneBytes >= unlimitedBytes && p.Config.MaxOperations >= many
}

// sumLinks returns the sum of the link IDs of a key's servers, or 0 if one of them
// is disconnected. Two equal nonzero results mean that none has reconnected in between.
func (lc *livenessChecker) sumLinks(key int) (sum int) {
	if !lc.replicasConnected(key) {
		return 0
	}
	for _, n := range lc.serversOf(key) {
		sum += int(lc.w.Servers[n].Link())
	}
	return sum
}
