package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// fewOthers is how many calls of a key may be asked while another is under way before that may have
// begun again too often.
const fewOthers = 8

// refused demands a reason of an answer that nothing was done, to a call whose router and servers
// have been well, and connected, since it was asked. Those that the core has:
//
//   - there are as many operations as there may be, or a lane is full: in runs that make them
//     small;
//   - the buffer or the table is full: in runs that make them small, or while the journal's disk is
//     full, and only if a server of the key is slow, marked or full, for what another takes needs no
//     room;
//   - the key kept changing under the call: only if it has many others, or another router writes
//     it;
//   - the router stood still, and does not know whether it was replaced, or has not read yet what
//     came meanwhile: by its clock answers may be late then;
//   - the record is rotten: in runs that let something rot.
//
// A router whose journal has failed, or that serves nobody, is not well, and a server that has just
// come back was not connected.
func (r *run) refused(c *oracle.Call) {
	if c.Fault == fault.NoRoom {
		r.refusedForRoom(c)
		return
	}
	if !c.Nothing || c.Key == oracle.AllKeys || r.ailedSince(c) || c.Linked == 0 || c.Linked != r.linked(c.Key) || r.unsure >= c.At ||
		r.roomless(c) {
		return
	}
	switch c.Fault {
	case fault.Busy, fault.NoBuffer:
		if c.Ahead+r.asks[c.Key]-c.Before >= fewOthers || r.out.Seen[stateForeign] > 0 {
			return
		}
	case fault.Rotten:
		for _, s := range [...]state{stateRotted, stateRotJournal, stateRotFile, stateUnread, stateSpoiledOpened} {
			if r.out.Seen[s] > 0 {
				return
			}
		}
	}
	r.failf("LIVE", string(c.In.Key), "%s for no reason: its servers and the router were well, and nothing was full: %v", c.Fault.Prefix(), c)
}

// refusedForRoom demands that no server of the key had room. One with room that is away has the
// buffer instead. What needs no room is never refused for it.
func (r *run) refusedForRoom(c *oracle.Call) {
	full := 0
	for _, n := range r.serversOf(c.Key) {
		if r.wasFull(n, c) {
			full++
		}
	}
	small := r.smallBuffer(c)
	needs := c.In.Cmd == command.Set || c.In.Cmd == command.Append || c.In.Cmd == command.IncrBy
	if needs && r.health.movedAt >= c.At && slices.Max(r.full) != never {
		return // its servers may have been others
	}
	if !needs || full == 0 || full < len(r.serversOf(c.Key)) && !small {
		r.failf("LIVE", string(c.In.Key), "OOM for no reason: %d of its servers had no room: %v", full, c)
	}
}

// wasFull tells that a server had no room, as far as the router can know: what it was told holds
// until a heartbeat is answered, or the session ends. While the router stands still it hears of
// neither.
func (r *run) wasFull(n placement.Server, c *oracle.Call) bool {
	since := c.At - 2*r.p.Config.AwayMillis - r.p.Config.HeartbeatMillis
	return r.full[n] >= since || r.full[n] != never && r.unsure >= since || r.w.Servers[n].Disk.Room != wire.RoomAvailable
}

// ailedSince tells that the router or a server of the call's key was not well at some moment since
// it was asked, or at that moment.
func (r *run) ailedSince(c *oracle.Call) bool {
	ill := func(n placement.Server) bool { return r.ailed[n] >= c.Began }
	return ill(placement.Server(len(r.w.Servers))) || slices.ContainsFunc(r.serversOf(c.Key), ill)
}

// roomless tells that something may be full in a run of such parameters, as things are with the
// servers of a call's key.
func (r *run) roomless(c *oracle.Call) bool {
	buffers := slices.ContainsFunc(r.serversOf(c.Key), func(n placement.Server) bool {
		return r.inside().Contact(n).Slow || r.dirty(n, &r.p.Keys[c.Key]) || r.wasFull(n, c)
	})
	return !r.p.generous() || buffers && r.smallBuffer(c)
}

// smallBuffer tells that the buffer, the table or the journal's disk may be full.
func (r *run) smallBuffer(c *oracle.Call) bool {
	return r.p.Config.BufferCap < plenty || r.p.Config.TableBudget < plenty || r.w.Config.JournalRoom == 0 || r.tight >= c.Began
}

// generous tells that neither lanes nor operations can be as many as there may be.
func (p *Params) generous() bool {
	const many = 1 << 16
	return p.Config.LaneOperations >= many && p.Config.LaneBytes >= plenty && p.Config.MaxOperations >= many
}

// serversOf is the servers of a key.
func (r *run) serversOf(key int) []placement.Server { return r.w.Holders(r.p.Keys[key].part()) }

// linked is how many sessions the servers of a key have had, if each has one; else 0.
func (r *run) linked(key int) (sessions int) {
	if !r.connected(key) {
		return 0
	}
	for _, n := range r.serversOf(key) {
		sessions += r.sessions[n]
	}
	return sessions
}
