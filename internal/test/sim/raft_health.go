package sim

import (
	"slices"

	"github.com/distributedstorage/ds/internal/router/raftcore"
)

// target returns the member that a fault hits: the leader half of the time, otherwise any.
func (x *Trio) target() *member {
	if lead := x.leader(); lead != nil && x.rng.IntN(2) == 0 {
		x.victim = lead
	} else {
		x.victim = x.any()
	}
	return x.victim
}

// Pause pauses the members of a set, one bit each, until Resume or Mend. It reports whether any was running.
func (x *Trio) Pause(set uint32) (paused bool) {
	for n, m := range x.members {
		if set>>n&1 == 1 && m.core != nil && !m.still {
			x.World.Printf("* member %d is paused", n)
			m.still, x.victim, paused = true, m, true
		}
	}
	return paused
}

// Resume ends the pause of all members.
func (x *Trio) Resume() {
	for _, m := range x.members {
		m.still = false
	}
}

// HangDisk keeps the writes of a member from completing.
func (x *Trio) HangDisk() bool { return x.breakDisk(diskFaults{hung: true}) }

// SlowDisk makes the syncs of a member take 100 to 400 ms.
func (x *Trio) SlowDisk() bool { return x.breakDisk(diskFaults{syncMillis: 100 + x.rng.Int64N(300)}) }

// FillDisk leaves a member's disk only the reserve for writes that cannot be refused.
func (x *Trio) FillDisk() bool { return x.breakDisk(diskFaults{full: true}) }

func (x *Trio) breakDisk(f diskFaults) bool {
	m := x.target()
	m.faults = f
	x.World.Printf("* the disk of member %d: %+v", m.n, f)
	return m.core != nil
}

// SlowLink gives a member's connections up to 200 ms of latency, and so little bandwidth that a snapshot
// takes one to three seconds.
func (x *Trio) SlowLink() bool { return x.slowLink(x.target()) }

func (x *Trio) slowLink(m *member) bool {
	m.network = linkFaults{delayMillis: x.rng.Int64N(200), bytesPerMilli: snapshotBytes / (1000 + x.rng.Int64N(2000))}
	x.World.Printf("* the link of member %d: %+v", m.n, m.network)
	return m.core != nil
}

// Blackhole holds up the traffic to a member, from it, or both, without closing a connection.
func (x *Trio) Blackhole() bool {
	m, directions := x.target(), 1+x.rng.IntN(3)
	x.World.Printf("* the link of member %d holds up traffic, directions %02b", m.n, directions)
	for _, o := range x.members {
		m.deaf[o.n] = m.deaf[o.n] || directions&1 != 0
		o.deaf[m.n] = o.deaf[m.n] || directions&2 != 0
	}
	return m.core != nil
}

// BlockCore blocks the leader's core, while its state machine keeps sending heartbeats.
func (x *Trio) BlockCore() bool {
	lead := x.leader()
	if lead != nil {
		x.World.Printf("* the core of member %d is stuck", lead.n)
		lead.stuck, x.victim = true, lead
	}
	return lead != nil
}

// heal ends the faults of the member's process, disk and network interface.
func (m *member) heal() {
	m.frozen, m.still, m.stuck, m.torn = false, false, false, false
	m.faults, m.network = diskFaults{}, linkFaults{}
}

// Suspect describes the one member that HealMajority has left with its faults.
type Suspect struct{ m *member }

// HealMajority ends the faults of two members that have a vote, and of the link between them. The third is
// the target of the latest fault, unless another member lacks its vote.
func (x *Trio) HealMajority() Suspect {
	suspect := x.victim
	if i := slices.IndexFunc(x.members[:], func(m *member) bool { return !m.isVoter() }); i >= 0 {
		suspect = x.members[i]
	}
	a, b := x.members[(suspect.n+1)%raftcore.Members], x.members[(suspect.n+2)%raftcore.Members]
	x.World.Printf("* members %d and %d are healthy", a.n, b.n)
	// A frozen clock is no real fault. A leader that reaches too few servers is replaced by internal/router/failover.
	suspect.frozen, x.apart = false, [raftcore.Members]uint64{}
	for _, m := range []*member{a, b} {
		if m.heal(); m.core == nil {
			m.start()
		}
	}
	for _, s := range x.World.Servers {
		if !s.stands { // it would wait for wire.HandshakeMillis, which allows for slow disks
			s.HangUp()
		}
		s.in.clearBacklog(x.now())
		s.out.clearBacklog(x.now())
	}
	a.clearBacklog(b)
	b.clearBacklog(a)
	a.part(b, false)
	return Suspect{suspect}
}

// isConnected reports whether the suspect runs, and reaches both other members, however slowly.
func (s Suspect) isConnected() bool {
	m := s.m
	return m.core != nil && !m.still && !m.torn && !m.older && !slices.ContainsFunc(m.x.members[:], func(o *member) bool {
		return o != m && (m.cut[o.n] || m.deaf[o.n] || o.deaf[m.n])
	})
}

// LeadsWithBadDisk reports whether the suspect has a core, though its disk is hung or slow.
func (s Suspect) LeadsWithBadDisk() bool {
	return s.isConnected() && s.m.r != nil && (s.m.faults.hung || s.m.faults.syncMillis > 0)
}

// AwaitsVote reports whether the suspect has a new volume that the leader could fill.
func (s Suspect) AwaitsVote() bool {
	return s.isConnected() && s.m.faults == diskFaults{} && !s.m.isVoter()
}

// KeepsClientsInVain reports whether the suspect hears no other member, and does not know yet that it is
// isolated.
func (s Suspect) KeepsClientsInVain() bool {
	m := s.m
	hears := func(o *member) bool { return o != m && !m.cut[o.n] && !m.deaf[o.n] }
	return m.core != nil && !m.still && m.isVoter() && !slices.ContainsFunc(m.x.members[:], hears) && !m.core.Isolated()
}

// IsFull reports whether the suspect's disk is full.
func (s Suspect) IsFull() bool { return s.m.faults.full }

// LimitsGroup reports whether the suspect's disk is full, and the leader can know it.
func (s Suspect) LimitsGroup() bool { return s.isConnected() && s.IsFull() && s.m.isVoter() }

// IsOverrun reports whether the suspect limits the group while the leader's core believes it has room.
func (s Suspect) IsOverrun() bool {
	lead := s.m.x.leader()
	return s.LimitsGroup() && (lead == nil || lead.roomTold > 0)
}
