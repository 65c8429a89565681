package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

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
//   - The record is corrupt, in runs that injected corruption.
//
// A router whose journal has failed, or that is not serving, is unhealthy. A server that has just returned
// does not count as connected throughout.
func (r *run) checkRefusal(c *oracle.Call) {
	if c.Fault == fault.NoRoom {
		r.checkNoSpaceRefusal(c)
		return
	}
	if !c.Nothing || c.Key == oracle.AllKeys || r.unhealthySince(c) || c.Linked == 0 || c.Linked != r.sessionCount(c.Key) || r.routerDoubtAt >= c.At ||
		r.mayBeAtCapacity(c) {
		return
	}
	switch c.Fault {
	case fault.Busy, fault.NoBuffer:
		if c.Ahead+r.issued[c.Key]-c.Before >= contendedCalls || r.out.Seen[stateForeign] > 0 {
			return
		}
	case fault.Rotten:
		for _, s := range [...]state{stateCorrupted, stateJournalCorrupted, stateFileCorrupted, stateReadError, stateDamagedOpened} {
			if r.out.Seen[s] > 0 {
				return
			}
		}
	}
	r.failf("LIVE", string(c.In.Key), "%s for no reason: its servers and the router were well, and nothing was full: %v", c.Fault.Prefix(), c)
}

// checkNoSpaceRefusal checks an OOM reply: every server of the key must have been full. If a server with
// free space is down, the buffer takes its place, and may be full too. A command that needs no space must
// never get OOM.
func (r *run) checkNoSpaceRefusal(c *oracle.Call) {
	full := 0
	for _, n := range r.serversOf(c.Key) {
		if r.wasFull(n, c) {
			full++
		}
	}
	small := r.bufferMayBeFull(c)
	needs := c.In.Cmd == command.Set || c.In.Cmd == command.Append || c.In.Cmd == command.IncrBy
	if needs && r.health.movedAt >= c.At && slices.Max(r.diskFullAt) != never {
		return // the key may have had other servers
	}
	if !needs || full == 0 || full < len(r.serversOf(c.Key)) && !small {
		r.failf("LIVE", string(c.In.Key), "OOM for no reason: %d of its servers had no room: %v", full, c)
	}
}

// wasFull reports whether the router may have considered server n full during the call. Its information
// lasts until the next heartbeat response or the end of the session, and a paused router sees neither.
func (r *run) wasFull(n placement.Server, c *oracle.Call) bool {
	since := c.At - 2*r.p.Config.AwayMillis - r.p.Config.HeartbeatMillis
	return r.diskFullAt[n] >= since || r.diskFullAt[n] != never && r.routerDoubtAt >= since || r.w.Servers[n].Disk.Room != wire.RoomAvailable
}

// unhealthySince reports whether the router or a server of the call's key was unhealthy when the call was
// sent, or at any time since.
func (r *run) unhealthySince(c *oracle.Call) bool {
	unhealthy := func(n placement.Server) bool { return r.unhealthyClock[n] >= c.Began }
	return unhealthy(placement.Server(len(r.w.Servers))) || slices.ContainsFunc(r.serversOf(c.Key), unhealthy)
}

// mayBeAtCapacity reports whether some limit may be reached, given the run's parameters and the state of
// the servers of the call's key.
func (r *run) mayBeAtCapacity(c *oracle.Call) bool {
	buffers := slices.ContainsFunc(r.serversOf(c.Key), func(n placement.Server) bool {
		return r.internals().Contact(n).Slow || r.isDirty(n, &r.p.Keys[c.Key]) || r.wasFull(n, c)
	})
	return !r.p.hasHighLimits() || buffers && r.bufferMayBeFull(c)
}

// bufferMayBeFull reports whether the buffer, the request table or the journal's disk may be full.
func (r *run) bufferMayBeFull(c *oracle.Call) bool {
	return r.p.Config.BufferCap < unlimitedBytes || r.p.Config.TableBudget < unlimitedBytes || r.w.Config.JournalRoom == 0 || r.journalSpaceClock >= c.Began
}

// hasHighLimits reports whether the lane and operation limits are too high to be reached.
func (p *Params) hasHighLimits() bool {
	const many = 1 << 16
	return p.Config.LaneOperations >= many && p.Config.LaneBytes >= unlimitedBytes && p.Config.MaxOperations >= many
}

// serversOf returns the servers that hold a replica of a key.
func (r *run) serversOf(key int) []placement.Server { return r.w.Holders(r.p.Keys[key].partition()) }

// sessionCount returns the total number of sessions that a key's servers have started, or 0 if one of them
// is disconnected. Two equal nonzero results mean that none has reconnected in between.
func (r *run) sessionCount(key int) (sessions int) {
	if !r.replicasConnected(key) {
		return 0
	}
	for _, n := range r.serversOf(key) {
		sessions += r.sessions[n]
	}
	return sessions
}
