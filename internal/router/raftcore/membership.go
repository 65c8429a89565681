package raftcore

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Hello is what a member says first on a connection to another one.
type Hello struct {
	Incarnation
	Group ID     // 0: it was never in one
	Rows  bool   // its volume holds rows
	Last  uint64 // entry of its log
}

// peer is another member.
type peer struct {
	said    Hello
	welcome bool // it is connected, and may take part

	status Status // the latest that it reported
	silent int    // ticks since then

	replication // while this member leads
}

// Hello is what this member says.
func (m *Member) Hello() Hello {
	last, _ := m.log.LastIndex()
	return Hello{Incarnation: m.incarnation, Group: m.at.Group, Rows: m.rows, Last: last}
}

// The reasons for refusals.
const (
	otherGroup  = "the two belong to different groups: correct --routers"
	wrongNumber = "two routers have the same --member"
	olderCopy   = "this volume is an older copy of itself, or one has run in its place" + emptyIt
	rowsOfIts   = "this volume holds a store of its own, and the group has one too: if it has run with --alone, it is the later one, so empty the other two; else take it away"
	wasRefused  = "this volume was refused by the other routers" + emptyIt
	wasReplaced = "another volume has taken the place of this one" + emptyIt

	lostCommits = "acknowledged writes may be lost: this volume has committed log entries that the leader lacks, " +
		"so another router's disk has lost the end of its log. To keep these writes and drop later ones, stop all " +
		"routers and start this one with --alone --adopt. To accept the loss, empty this volume"

	emptyIt = ": if the other two serve clients, empty it, and they fill it"
)

// meet decides whether a member that has connected may take part.
func (m *Member) meet(from int, h Hello, e *Effects) {
	refuse := func(text string, ends bool) {
		e.Refusals = append(e.Refusals, Refusal{To: from, Text: text, Ends: ends})
	}
	m.peers[from] = peer{}
	seen := &m.seen[from]
	switch {
	case h.ID.Number() != from || from == m.incarnation.ID.Number():
		refuse(wrongNumber, false)
	case h.Group != 0 && m.at.Group != 0 && h.Group != m.at.Group:
		refuse(otherGroup, false)
	// A process cannot lose entries while it runs, and its hello may be older than its acknowledgements on
	// another connection. So only a restarted member is held to the index that it had confirmed.
	case !h.follows(*seen) || h.Incarnation != *seen && m.confirmed(h.ID) > h.Last:
		refuse(olderCopy, true)
		*seen = Incarnation{ID: h.ID, Starts: math.MaxUint64} // no later start of it will do, though it may not hear of this
	case h.Group != 0 && m.own && !m.has(h.ID): // it has applied all changes of members
		refuse(wasReplaced, true)
	case h.Group == 0 && m.at.Group != 0 && h.Rows:
		refuse(rowsOfIts, true)
	default:
		m.peers[from] = peer{said: h, welcome: true, status: Status{Leader: -1}, replication: replication{lag: maxLagTicks}}
		*seen = h.Incarnation
		m.node.ReportUnreachable(uint64(h.ID))
		m.node.ReportSnapshot(uint64(h.ID), raft.SnapshotFailure)
	}
}

// refuse ends the part that this volume has taken. If it has belonged to the group, it keeps that in mind,
// in its own place in seen: else an older copy had only to be started often enough to pass for the latest
// life.
func (m *Member) refuse(text string) {
	if m.refused = text; m.at.Group != 0 {
		m.seen[m.incarnation.ID.Number()] = m.incarnation
	}
}

// part notes that a member's connection has ended. If it has led, the others need not wait until its
// silence is long.
func (m *Member) part(from int) {
	id := m.peers[from].said.ID
	m.peers[from].welcome, m.peers[from].replication = false, replication{}
	if lead := m.node.BasicStatus().Lead; lead != raft.None && lead == uint64(id) {
		_ = m.node.ForgetLeader()
		m.hurry = electionTicks
	}
}

// has reports whether a volume is a member.
func (m *Member) has(id ID) bool {
	return slices.Contains(m.at.Conf.GetVoters(), uint64(id)) || slices.Contains(m.at.Conf.GetLearners(), uint64(id))
}

// votes reports whether a volume has wholly taken its place.
func (m *Member) votes(id ID) bool {
	before := m.at.Conf.GetVotersOutgoing()
	return slices.Contains(m.at.Conf.GetVoters(), uint64(id)) && (len(before) == 0 || slices.Contains(before, uint64(id)))
}

// Left is the number of the only member whose volume has a vote, since those of the others are
// new: none can lead then. -1: it is not so, or not known.
func (m *Member) Left() int {
	left := -1
	for n := range m.peers {
		p := &m.peers[n]
		belongs := p.said.Group != 0
		switch {
		case n == m.incarnation.ID.Number():
			belongs = m.votes(m.incarnation.ID)
		case !p.welcome:
			return -1
		case m.at.Group != 0: // it may have been let in since it said so
			belongs = m.votes(p.said.ID)
		}
		if belongs && left >= 0 {
			return -1
		} else if belongs {
			left = n
		}
	}
	return left
}

// bootstrap begins a group. That needs the word of all members that none was ever in one: two volumes
// that were not mounted must not make an empty store beside the real one. The founder is the one that
// has rows, else the first. It lets the others in as it does later with those that were replaced.
func (m *Member) bootstrap() {
	founder, rows := 0, 0
	for n := range m.peers {
		said, here := m.peers[n].said, m.peers[n].welcome
		if n == m.incarnation.ID.Number() {
			said, here = m.Hello(), true
		}
		if !here || said.Group != 0 {
			return
		}
		if said.Rows {
			founder, rows = n, rows+1
		}
	}
	if rows > 1 {
		m.refused = "several routers have a volume with a store: empty those that are not to be kept"
		return
	}
	if founder != m.incarnation.ID.Number() {
		return
	}
	// Terms are epochs, and go on from those of the rows.
	m.at = Position{Index: 1, Term: max(m.epoch, 1), Group: m.incarnation.ID, Conf: &pb.ConfState{Voters: []uint64{uint64(m.incarnation.ID)}}}
	hard := &pb.HardState{Term: new(m.at.Term), Commit: new(m.at.Index)}
	m.begin(&Stored{Hard: hard})
	w := &m.disk.next
	w.Save = Save{Hard: hard, Entries: []*pb.Entry{{Index: new(m.at.Index), Term: new(m.at.Term)}}, Sync: true}
	w.Applied = append(w.Applied, Applied{At: m.at})
	_ = m.node.Campaign()
}

// addMember lets the next volume in that is no member yet: first to be given all rows, then to take the
// place of the one that had its number.
func (m *Member) addMember() {
	if len(m.at.Conf.GetVotersOutgoing()) > 0 {
		return
	}
	for n := range m.peers {
		p := &m.peers[n]
		id := uint64(p.said.ID)
		if !p.welcome || slices.Contains(m.at.Conf.GetVoters(), id) {
			continue
		}
		as, gone := pb.ConfChangeAddLearnerNode, m.at.Conf.GetLearners()
		if slices.Contains(gone, id) {
			if m.tracked(p.said.ID).State != tracker.StateReplicate || p.isLagging() {
				continue // it is still catching up
			}
			as, gone = pb.ConfChangeAddNode, m.at.Conf.GetVoters()
		}
		change := &pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{{Type: as.Enum(), NodeId: &id}}}
		for _, other := range gone {
			if ID(other).Number() == n {
				change.Changes = append(change.Changes, &pb.ConfChangeSingle{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: new(other)})
			}
		}
		_ = m.node.ProposeConfChange(change) // one at a time: else it is tried again
		return
	}
}
