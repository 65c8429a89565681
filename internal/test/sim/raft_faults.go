package sim

import (
	"slices"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// HealAll ends all network partitions, and the faults of all members. It does not restart members that are
// down.
func (x *RaftGroup) HealAll() {
	x.unreachable = [raftcore.Members]uint64{}
	for _, m := range x.members {
		m.heal()
		m.holdFrom = [raftcore.Members]bool{}
		for _, o := range x.members {
			m.setPartition(o, false)
		}
	}
}

// setPartition partitions two members from each other, or heals that partition.
func (m *member) setPartition(o *member, off bool) {
	if m == o || m.partitioned[o.n] == off {
		return
	}
	m.partitioned[o.n], o.partitioned[m.n] = off, off
	if off {
		m.disconnect(o)
	} else {
		m.connect(o)
	}
}

// SplitBrain partitions the leader from the other members, which elect a new one. The old leader does not
// notice. Each server reaches one of the two sides, or both.
func (x *RaftGroup) SplitBrain() bool {
	x.HealAll()
	lead := x.leader()
	if lead == nil {
		return false
	}
	lead.ticksStopped, x.victim = true, lead
	for _, o := range x.members {
		if o.raft == nil {
			o.start()
		}
		lead.setPartition(o, true)
	}
	for _, s := range x.World.Servers {
		to := x.rng.IntN(3)
		for n := range x.members {
			if to == 0 && n == lead.n || to == 1 && n != lead.n {
				x.unreachable[n] |= 1 << s.number
			}
		}
		if to == 0 && s.link != 0 && x.rng.IntN(4) > 0 {
			s.Disconnect()
		}
	}
	x.runWithout(lead)
	return true
}

// PauseLeader pauses the leader's process until HealAll, while the others elect a new leader.
func (x *RaftGroup) PauseLeader() bool {
	lead := x.leader()
	if lead == nil {
		return false
	}
	lead.paused, x.victim = true, lead
	x.runWithout(lead)
	return true
}

// runWithout runs a random number of events on all members except one.
func (x *RaftGroup) runWithout(out *member) {
	for range 40 * x.rng.IntN(20) {
		if m := x.randomMember(); m != out && !m.deliver() && !m.pumpCore() && x.rng.IntN(10) == 0 {
			m.tick()
		}
	}
}

// PartitionServer partitions a random member from a random server.
func (x *RaftGroup) PartitionServer() bool {
	x.unreachable[x.randomMember().n] |= 1 << x.rng.IntN(len(x.World.Servers))
	return true
}

// DelayMessages holds back the messages from one random member to another.
func (x *RaftGroup) DelayMessages() bool {
	m, from := x.randomMember(), x.rng.IntN(len(x.members))
	m.holdFrom[from] = true
	return from != m.n
}

// Kill kills a member, possibly in the middle of a write, or restarts one that is down. It kills only if
// all members are up.
func (x *RaftGroup) Kill() bool {
	m := x.pickTarget()
	switch {
	case m.raft == nil:
		m.start()
	case slices.ContainsFunc(x.members[:], func(o *member) bool { return o.raft == nil }):
		return false
	default:
		if m.crashOnWrite = x.rng.IntN(2) == 0; !m.crashOnWrite {
			m.kill()
		}
	}
	return true
}

// crash kills the member of a core, which first proposes its next n journal steps if it can. One time in
// four, the other members lose power too.
func (x *RaftGroup) crash(r *Router, n int) {
	if r.core == nil {
		return
	}
	if r.member.releaseReplies(); n > 0 && r.inDoubt == nil {
		r.commit(n)
	}
	all := x.rng.IntN(4) == 0
	for _, m := range x.members {
		if m == r.member || all {
			m.kill()
		}
	}
	x.selectRouter()
}

// HandOver stops the leader's core, and transfers leadership to a random member.
func (x *RaftGroup) HandOver() bool {
	lead := x.leader()
	if lead == nil {
		return false
	}
	lead.resign(x.randomMember().n)
	return true
}

// allVoters reports whether every volume is a voter in the configuration on every disk.
func (x *RaftGroup) allVoters() bool {
	return !slices.ContainsFunc(x.members[:], func(m *member) bool { return !m.isVoter() })
}

// isVoter reports whether the member's volume is a voter, in the configuration on every disk of the group.
func (m *member) isVoter() bool {
	if m.staleBackup || m.disk.At.Conf == nil {
		return false
	}
	for _, o := range m.group.members {
		conf, id := o.disk.At.Conf, uint64(m.disk.ID)
		if conf == nil || o.staleBackup {
			continue
		}
		outgoing := conf.GetVotersOutgoing()
		if !slices.Contains(conf.GetVoters(), id) || len(outgoing) > 0 && !slices.Contains(outgoing, id) {
			return false
		}
	}
	return true
}

// Wipe replaces a member's volume with an empty one. Only one volume may be lost at a time.
func (x *RaftGroup) Wipe() bool {
	if !x.allVoters() {
		return false
	}
	m := x.randomMember()
	if m.wipe(); x.rng.IntN(2) == 0 {
		x.slowLink(m) // so that the log grows during the snapshot
	}
	return true
}

func (m *member) wipe() {
	m.kill()
	m.group.World.Printf("* member %d is wiped", m.n)
	m.volume, m.staleBackup = m.newVolume(), false
	m.group.Wiped++
	m.start()
}

// newVolume returns an empty volume with a new ID.
func (m *member) newVolume() (v volume) {
	v.disk.ID, v.rows = raftcore.NewID(m.group.rng.Uint64(), m.n), journaldisk.NewModel()
	return v
}

// Restore replaces a member's volume with a stale backup. It does so only after the others have recorded a
// later incarnation of that volume; package raftcore documents the cases that go undetected.
func (x *RaftGroup) Restore() bool {
	m := x.randomMember()
	if !x.allVoters() {
		return false
	}
	m.kill()
	old := m.clone()
	m.start()
	x.Act(100 * x.rng.IntN(10))
	for _, o := range x.members {
		if o != m && o.syncedSeen(m.n) != m.disk.Incarnation || !x.allVoters() {
			return false
		}
	}
	m.kill()
	x.World.Printf("* member %d has an older copy of its volume", m.n)
	m.volume, m.staleBackup = *old, true
	m.start()
	return true
}

// passesForLatest reports whether the member's next start would outnumber all that the others have recorded.
// They cannot detect a stale backup then, unless it has recorded a refusal itself.
func (m *member) passesForLatest() bool {
	return m.disk.Seen[m.n].ID != m.disk.ID && !slices.ContainsFunc(m.group.members[:], func(o *member) bool {
		return o != m && o.syncedSeen(m.n).Starts > m.disk.Starts
	})
}

// syncedSeen returns the incarnation of another member that this one would remember after a crash.
func (m *member) syncedSeen(n int) raftcore.Incarnation {
	if m.raft == nil {
		return m.disk.Seen[n]
	}
	return m.synced.disk.Seen[n]
}

// Unmount starts two members on empty volumes, as if theirs were not mounted. The third member is either
// down or running. Afterwards the real volumes return.
func (x *RaftGroup) Unmount() bool {
	x.HealAll()
	if !x.allVoters() {
		return false
	}
	third, kept := x.randomMember(), [raftcore.Members]*volume{}
	if x.rng.IntN(2) == 0 {
		third.kill()
	}
	for n, m := range x.members {
		if m == third {
			continue
		}
		m.kill()
		kept[n] = m.clone()
		m.volume = m.newVolume()
		m.start()
	}
	for range 60 {
		x.runWithout(nil)
		x.Act(10)
	}
	for n, m := range x.members {
		if m != third {
			m.kill()
			m.volume = *kept[n]
			m.start()
		}
	}
	return true
}

// VoteTwice makes a member lose power while it votes. After its restart another candidate requests its
// vote.
func (x *RaftGroup) VoteTwice() bool {
	x.HealAll()
	if !x.allVoters() {
		return false
	}
	order := x.rng.Perm(raftcore.Members)
	first, voter, second := x.members[order[0]], x.members[order[1]], x.members[order[2]]
	for _, m := range x.members {
		m.kill()
	}
	for _, m := range x.members {
		m.start()
	}
	first.setPartition(second, true)
	voter.crashOnWrite = true
	campaign := func(m *member) { // runs m for election, with the voter as its only peer
		for range 30 {
			m.tick()
			for voter.deliver() || m.deliver() {
			}
		}
	}
	for range 30 {
		if campaign(first); voter.raft == nil {
			break
		}
	}
	first.setPartition(voter, true)
	if voter.raft == nil {
		voter.start()
	}
	campaign(second)
	x.HealAll()
	return true
}
