package group

import (
	pb "go.etcd.io/raft/v3/raftpb"
)

// yield has another member lead: the one with that number or, if it is this one's, who has most of the log.
func (m *Member) yield(to int) {
	if m.term == 0 {
		return
	}
	m.yields = electionTicks
	next, most := ID(0), uint64(0)
	for n := range m.peers {
		p := &m.peers[n]
		if match := m.confirmed(p.said.ID); p.welcome && match >= most && (n == to || to == m.life.ID.Number()) {
			next, most = p.said.ID, match
		}
	}
	if next != 0 {
		m.node.TransferLeader(uint64(next))
	}
}

// tickYield ends the lead if nobody has taken it. A member leads once in each term, and its core has ended.
func (m *Member) tickYield() {
	if m.yields == 0 {
		return
	}
	if m.yields--; m.yields > 0 {
		return
	}
	for _, id := range m.at.Conf.GetVoters() {
		if id != uint64(m.life.ID) { // to hear of a later term is how a leader learns that it leads no more
			_ = m.node.Step(&pb.Message{Type: pb.MsgAppResp.Enum(), From: &id, To: new(uint64(m.life.ID)), Term: new(m.term + 1)})
			return
		}
	}
}

// Progress is how far a member is, as the leader knows.
type Progress struct {
	Lacks int64 // entries of the log; -1: it is away
	Joins bool  // its volume is new, and has no vote yet: both others are needed
}

// Progress tells of each member.
func (m *Member) Progress() (list [Members]Progress) {
	last, _ := m.log.LastIndex()
	for n := range m.peers {
		switch p := &m.peers[n]; {
		case n == m.life.ID.Number():
		case !p.welcome:
			list[n].Lacks = -1
		default:
			list[n] = Progress{Lacks: int64(last - m.confirmed(p.said.ID)), Joins: !m.votes(p.said.ID)}
		}
	}
	return list
}
