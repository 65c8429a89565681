package sim

import (
	"slices"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// Mend ends everything that keeps members and servers from hearing each other.
func (x *Trio) Mend() {
	x.apart = [raftcore.Members]uint64{}
	for _, m := range x.members {
		m.heal()
		m.deaf = [raftcore.Members]bool{}
		for _, o := range x.members {
			m.part(o, false)
		}
	}
}

// part cuts two members off from each other, or ends that.
func (m *member) part(o *member, off bool) {
	if m == o || m.cut[o.n] == off {
		return
	}
	m.cut[o.n], o.cut[m.n] = off, off
	if off {
		m.disconnect(o)
	} else {
		m.connect(o)
	}
}

// Split cuts the leader off from the other members, who elect another one. The leader does not learn
// of it. Each server reaches one of the two, or both.
func (x *Trio) Split() bool {
	x.Mend()
	lead := x.leader()
	if lead == nil {
		return false
	}
	lead.frozen, x.victim = true, lead
	for _, o := range x.members {
		if o.core == nil {
			o.start()
		}
		lead.part(o, true)
	}
	for _, s := range x.World.Servers {
		to := x.rng.IntN(3)
		for n := range x.members {
			if to == 0 && n == lead.n || to == 1 && n != lead.n {
				x.apart[n] |= 1 << s.number
			}
		}
		if to == 0 && s.link != 0 && x.rng.IntN(4) > 0 {
			s.HangUp()
		}
	}
	x.passWithout(lead)
	return true
}

// Freeze has the leader's machine stand still until Mend, while the others elect another one.
func (x *Trio) Freeze() bool {
	lead := x.leader()
	if lead == nil {
		return false
	}
	lead.still, x.victim = true, lead
	x.passWithout(lead)
	return true
}

// passWithout lets time go by for all members but one.
func (x *Trio) passWithout(out *member) {
	for range 40 * x.rng.IntN(20) {
		if m := x.any(); m != out && !m.deliver() && !m.pump() && x.rng.IntN(10) == 0 {
			m.tick()
		}
	}
}

// Part keeps a member and a server from reaching each other.
func (x *Trio) Part() bool {
	x.apart[x.any().n] |= 1 << x.rng.IntN(len(x.World.Servers))
	return true
}

// Deafen has a member hear another one late.
func (x *Trio) Deafen() bool {
	m, from := x.any(), x.rng.IntN(len(x.members))
	m.deaf[from] = true
	return from != m.n
}

// Kill ends a member, perhaps in the middle of a write, or starts it again. The others are up.
func (x *Trio) Kill() bool {
	m := x.target()
	switch {
	case m.core == nil:
		m.start()
	case slices.ContainsFunc(x.members[:], func(o *member) bool { return o.core == nil }):
		return false
	default:
		if m.torn = x.rng.IntN(2) == 0; !m.torn {
			m.kill()
		}
	}
	return true
}

// HandOver has the leader's core end, and another member lead.
func (x *Trio) HandOver() bool {
	lead := x.leader()
	if lead == nil {
		return false
	}
	lead.resign(x.any().n)
	return true
}

// complete reports whether every volume belongs to the group, as all of them have it.
func (x *Trio) complete() bool {
	return !slices.ContainsFunc(x.members[:], func(m *member) bool { return !m.isVoter() })
}

// isVoter reports whether the member's volume has its vote, in the configuration on every disk of the group.
func (m *member) isVoter() bool {
	if m.older || m.disk.At.Conf == nil {
		return false
	}
	for _, o := range m.x.members {
		conf, id := o.disk.At.Conf, uint64(m.disk.ID)
		if conf == nil || o.older {
			continue
		}
		outgoing := conf.GetVotersOutgoing()
		if !slices.Contains(conf.GetVoters(), id) || len(outgoing) > 0 && !slices.Contains(outgoing, id) {
			return false
		}
	}
	return true
}

// Wipe puts an empty volume in the place of a member's. One at a time may be lost.
func (x *Trio) Wipe() bool {
	if !x.complete() {
		return false
	}
	m := x.any()
	if m.wipe(); x.rng.IntN(2) == 0 {
		x.slowLink(m) // so that the log grows during the snapshot
	}
	return true
}

func (m *member) wipe() {
	if m.core != nil {
		m.kill()
	}
	m.x.World.Printf("* member %d is wiped", m.n)
	m.disk, m.rows, m.older = raftcore.Stored{Incarnation: raftcore.Incarnation{ID: m.newID()}}, journaldisk.NewModel(), false
	m.x.Wiped++
	m.start()
}

// newID names an empty volume.
func (m *member) newID() raftcore.ID { return raftcore.NewID(m.x.rng.Uint64(), m.n) }

// Restore puts an older copy in the place of a member's volume. The others have met that since, in a later
// life: what else can happen is told at package raftcore.
func (x *Trio) Restore() bool {
	m := x.any()
	if !x.complete() {
		return false
	}
	if m.core != nil {
		m.kill()
	}
	old := m.clone()
	m.start()
	x.Act(100 * x.rng.IntN(10))
	for _, o := range x.members {
		if o != m && o.syncedSeen(m.n) != m.disk.Incarnation || !x.complete() {
			return false
		}
	}
	if m.core != nil {
		m.kill()
	}
	x.World.Printf("* member %d has an older copy of its volume", m.n)
	m.disk, m.rows, m.older = old.disk, old.rows, true
	m.start()
	return true
}

// syncedSeen returns the life of another member that this one would remember after a crash.
func (m *member) syncedSeen(n int) raftcore.Incarnation {
	if m.core == nil {
		return m.disk.Seen[n]
	}
	return m.synced.disk.Seen[n]
}

// Unmount has two members start on empty volumes, since theirs are not mounted. The third one is down, or
// can tell them. Then the volumes are back.
func (x *Trio) Unmount() bool {
	x.Mend()
	if !x.complete() {
		return false
	}
	third, kept := x.any(), [raftcore.Members]*volume{}
	if x.rng.IntN(2) == 0 && third.core != nil {
		third.kill()
	}
	for n, m := range x.members {
		if m == third {
			continue
		}
		if m.core != nil {
			m.kill()
		}
		kept[n] = m.clone()
		m.disk, m.rows = raftcore.Stored{Incarnation: raftcore.Incarnation{ID: m.newID()}}, journaldisk.NewModel()
		m.start()
	}
	for range 60 {
		x.passWithout(nil)
		x.Act(10)
	}
	for n, m := range x.members {
		if m != third {
			m.kill()
			m.disk, m.rows = kept[n].disk, kept[n].rows
			m.start()
		}
	}
	return true
}

// VoteTwice has a member lose its power while it votes. Back again it is asked by another one.
func (x *Trio) VoteTwice() bool {
	x.Mend()
	if !x.complete() {
		return false
	}
	order := x.rng.Perm(raftcore.Members)
	first, voter, second := x.members[order[0]], x.members[order[1]], x.members[order[2]]
	for _, m := range x.members {
		if m.core != nil {
			m.kill()
		}
	}
	for _, m := range x.members {
		m.start()
	}
	first.part(second, true)
	voter.torn = true
	stand := func(m *member) { // for election; the voter hears of it
		for range 30 {
			m.tick()
			for voter.deliver() || m.deliver() {
			}
		}
	}
	for range 30 {
		if stand(first); voter.core == nil {
			break
		}
	}
	first.part(voter, true)
	if voter.core == nil {
		voter.start()
	}
	stand(second)
	x.Mend()
	return true
}
