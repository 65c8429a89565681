package campaign

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
)

const (
	// serveMillis is the time within which a healthy majority must serve, and a leader with a hung or slow
	// disk must hand over.
	serveMillis = 5000
	// fillMillis is the same for a wiped member to get its vote. A snapshot takes up to 3 s.
	fillMillis = 15_000
	// probeMillis is the time between two probes.
	probeMillis = 100
	// livenessOneIn is how many faults of members there are for each check of liveness.
	livenessOneIn = 4
	// probeDB is a database that no other client uses.
	probeDB = jointDB - 1
)

// prober is the client that checks liveness. It sends a probe to every core, as clients at all routers would.
type prober struct {
	pending map[uint64]bool // by tag
	from    uint64          // the first tag that counts
	served  bool            // such a probe has succeeded
	reads   bool            // a disk is full, so writes may be refused
}

// memberFault injects a fault of a member, and sometimes checks liveness afterwards.
func (r *run) memberFault(s *Step) {
	r.inject(targetMember, memberFaults, s)
	if s.Roll>>24%livenessOneIn == 0 {
		r.checkLiveness()
	}
}

// checkLiveness heals the servers and two members, and leaves the third member with all its faults. The
// store must then serve, and deal with the third member.
func (r *run) checkLiveness() {
	suspect := r.trio.HealMajority()
	r.endServerFaults()
	r.prober.reads = suspect.IsFull()
	if suspect.LeadsWithBadDisk() {
		r.await(serveMillis, stateHandedOver, "a leader with a hung or slow disk has not handed over", suspect.LeadsWithBadDisk)
	}
	r.prober.from, r.prober.served = r.tag+1, false
	r.await(serveMillis, stateMajorityServed, "a healthy majority does not serve", func() bool { return !r.prober.served })
	if suspect.KeepsClientsInVain() {
		r.await(serveMillis, stateIsolated, "a member that is cut off keeps its clients", suspect.KeepsClientsInVain)
	}
	if suspect.LimitsGroup() {
		r.await(serveMillis, stateFollowerFull, "the leader ignores a full disk", suspect.IsOverrun)
	}
	if suspect.AwaitsVote() {
		r.await(fillMillis, stateFilled, "a wiped member is not filled under writes", suspect.AwaitsVote)
	}
}

// await sends probes and lets time pass while a condition holds, and fails the run if that takes too long.
func (r *run) await(millis int64, reached state, problem string, holds func() bool) {
	for deadline := r.now() + millis; holds() && r.out.Failure == nil; r.pass(probeMillis) {
		if r.now() >= deadline {
			r.failf("LIVE", "", "%s after %d ms: %s", problem, millis, r.trio)
		}
		r.startServers() // one may have been about to leave
		for _, rt := range r.trio.Cores() {
			r.sendProbe(rt)
		}
	}
	r.saw(reached)
}

// sendProbe sends an MSET, which passes both the log and the reply gate, or an MGET.
func (r *run) sendProbe(rt *sim.Router) {
	if !rt.Accepts() {
		return
	}
	r.tag++
	c := together(probeDB, command.MSet, fmt.Sprintf("mset a %d b %[1]d", r.tag))
	if r.prober.reads {
		c = together(probeDB, command.MGet, "mget a b")
	}
	c.In.Kind, c.In.Conn, c.In.Tag = step.InRequest, probeConn, r.tag
	r.prober.pending[r.tag] = true
	rt.Request(c.In)
}

// probeConn is below the connections of the joint keys' clients.
const probeConn = 1<<32 - 1 - jointClients

// trioReply takes a reply that has passed a member's gate.
func (r *run) trioReply(rp step.Reply, b []byte) {
	if !r.prober.pending[rp.Tag] {
		r.reply(rp, b)
		return
	}
	delete(r.prober.pending, rp.Tag)
	r.notef("probe %d: code %d, fault %s", rp.Tag, rp.Code, rp.Fault.Prefix())
	r.prober.served = r.prober.served || rp.Tag >= r.prober.from && rp.Code != step.ReplyFault
}

// pauseMembers pauses any set of members for 0.5 to 5 s, while clients keep writing.
func (r *run) pauseMembers(s *Step) bool {
	if !r.trio.Pause(1 + s.Roll%7) {
		return false
	}
	r.writeAll(s, "u")
	r.pass([]int64{500, 1100, 2200, 5000}[s.Roll>>4%4])
	r.trio.Resume()
	return true
}

// fillMemberDisk fills a disk. From then on a full journal is a valid reason to refuse a write.
func (r *run) fillMemberDisk(*Step) bool {
	r.tight = 1 << 62
	return r.trio.FillDisk()
}

// readAtDeposedLeader cuts the leader off, has its successor write every key, and then reads them at the
// old leader, which has noticed nothing.
func (r *run) readAtDeposedLeader(s *Step) bool {
	old := r.w.Router
	if !old.Accepts() || !r.trio.Split() {
		return false
	}
	replaced := func() bool { return r.w.Router != old && r.w.Router.Accepts() }
	for waited := 0; !replaced() && waited < serveMillis; waited += probeMillis {
		r.pass(probeMillis)
	}
	if !replaced() || !slices.Contains(r.trio.Cores(), old) {
		return false
	}
	r.routes.forced = r.w.Router
	r.writeAll(s, "d")
	r.pass(probeMillis)
	r.routes.forced = old
	r.readKeys((int(s.Roll>>16) + 1) % r.p.Clients)
	r.routes.forced = nil
	r.w.Settle()
	return true
}
