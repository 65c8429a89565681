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
	// fillMillis is the time within which a wiped member must become a voter. A snapshot takes up to 3 s.
	fillMillis = 15_000
	// probeMillis is the time between two probes.
	probeMillis = 100
	// One member fault in livenessOneIn is followed by a liveness check.
	livenessOneIn = 4
	// probeDB is a database that no other client uses.
	probeDB = multiKeyDB - 1
)

// prober is the client that checks liveness. It sends a probe to every core, as clients at all routers would.
type prober struct {
	pending map[uint64]bool // by tag
	from    uint64          // the first tag that counts for served
	served  bool            // a probe has succeeded
	reads   bool            // probe with reads, because a full disk may refuse writes
}

// runMemberStep injects a fault into a raft member, and sometimes checks liveness afterwards.
func (r *run) runMemberStep(s *Step) {
	r.injectRandom(targetMember, memberFaults, s)
	if s.Roll>>24%livenessOneIn == 0 {
		r.checkGroupLiveness()
	}
}

// checkGroupLiveness heals the servers and two members, and leaves the third member with all its faults.
// The store must then serve, and deal with the third member.
func (r *run) checkGroupLiveness() {
	suspect := r.group.HealMajority()
	r.endAll()
	r.prober.reads = suspect.IsFull()
	if suspect.LeadsWithBadDisk() {
		r.probeWhile(serveMillis, stateHandedOver, "a leader with a hung or slow disk has not handed over", suspect.LeadsWithBadDisk)
	}
	r.prober.from, r.prober.served = r.tag+1, false
	r.probeWhile(serveMillis, stateMajorityServed, "a healthy majority does not serve", func() bool { return !r.prober.served })
	if suspect.KeepsClientsInVain() {
		r.probeWhile(serveMillis, stateIsolated, "a member that is cut off keeps its clients", suspect.KeepsClientsInVain)
	}
	if suspect.LimitsGroup() {
		r.probeWhile(serveMillis, stateFollowerFull, "the leader ignores a full disk", suspect.IsOverrun)
	}
	if suspect.AwaitsVote() {
		r.probeWhile(fillMillis, stateFilled, "a wiped member is not filled under writes", suspect.AwaitsVote)
	}
}

// probeWhile sends probes and lets time pass while a condition holds. It fails the run after millis.
func (r *run) probeWhile(millis int64, reached state, problem string, holds func() bool) {
	for deadline := r.now() + millis; holds() && r.out.Failure == nil; r.advance(probeMillis) {
		if r.now() >= deadline {
			r.failf("LIVE", "", "%s after %d ms: %s", problem, millis, r.group)
		}
		r.startServers() // one may have been about to exit
		for _, rt := range r.group.Cores() {
			r.sendProbe(rt)
		}
	}
	r.cover(reached)
}

// sendProbe sends an MSET, which passes through both the raft log and the ReadIndex gate, or an MGET.
func (r *run) sendProbe(rt *sim.Router) {
	if !rt.Accepts() {
		return
	}
	r.tag++
	c := parseMultiKey(probeDB, command.MSet, fmt.Sprintf("mset a %d b %[1]d", r.tag))
	if r.prober.reads {
		c = parseMultiKey(probeDB, command.MGet, "mget a b")
	}
	c.In.Kind, c.In.Conn, c.In.Tag = step.InRequest, probeConn, r.tag
	r.prober.pending[r.tag] = true
	rt.Request(c.In)
}

// probeConn is a connection ID below those of the multi-key clients.
const probeConn = 1<<32 - 1 - multiKeyClients

// handleMemberReply handles a reply that has passed a member's ReadIndex gate.
func (r *run) handleMemberReply(rp step.Reply, b []byte) {
	if !r.prober.pending[rp.Tag] {
		r.handleReply(rp, b)
		return
	}
	delete(r.prober.pending, rp.Tag)
	r.tracef("probe %d: code %d, fault %s", rp.Tag, rp.Code, rp.Fault.Prefix())
	r.prober.served = r.prober.served || rp.Tag >= r.prober.from && rp.Code != step.ReplyFault
}

// pauseMembers pauses any set of members for 0.5 to 5 s, while clients keep writing.
func (r *run) pauseMembers(s *Step) bool {
	if !r.group.Pause(1 + s.Roll%7) {
		return false
	}
	r.writeKeys(s, "u")
	r.advance([]int64{500, 1100, 2200, 5000}[s.Roll>>4%4])
	r.group.Resume()
	return true
}

// fillMemberDisk fills a disk. From then on a full journal is a valid reason to refuse a write.
func (r *run) fillMemberDisk(*Step) bool {
	r.journalSpaceClock = 1 << 62
	return r.group.FillDisk()
}

// readAtDeposedLeader cuts the leader off, has its successor write every key, and then reads them at the
// old leader, which has noticed nothing.
func (r *run) readAtDeposedLeader(s *Step) bool {
	old := r.w.Router
	if !old.Accepts() || !r.group.Split() {
		return false
	}
	replaced := func() bool { return r.w.Router != old && r.w.Router.Accepts() }
	for waited := 0; !replaced() && waited < serveMillis; waited += probeMillis {
		r.advance(probeMillis)
	}
	if !replaced() || !slices.Contains(r.group.Cores(), old) {
		return false
	}
	r.routes.forced = r.w.Router
	r.writeKeys(s, "d")
	r.advance(probeMillis)
	r.routes.forced = old
	r.readKeys((int(s.Roll>>16) + 1) % r.p.Clients)
	r.routes.forced = nil
	r.w.Settle()
	return true
}
