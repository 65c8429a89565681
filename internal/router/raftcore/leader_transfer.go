package raftcore

import (
	pb "go.etcd.io/raft/v3/raftpb"
)

// yield transfers leadership to the member with that number or, given this member's own, to the best one.
func (m *Member) yield(to int) {
	if m.term == 0 {
		return
	}
	m.yields = electionTicks
	if to == m.incarnation.ID.Number() {
		to = m.pickSuccessor()
	}
	if to >= 0 && m.peers[to].welcome {
		m.node.TransferLeader(uint64(m.peers[to].said.ID))
	}
}

// pickSuccessor returns the follower with the longest log, or -1. It prefers healthy followers that hear
// this member: the others would miss the transfer.
func (m *Member) pickSuccessor() int {
	best, bestMatch, bestHealthy := -1, uint64(0), false
	for n := range m.peers {
		p := &m.peers[n]
		hearsLeader := !p.status.Known || p.status.Reaches[m.incarnation.ID.Number()]
		match, healthy := m.confirmed(p.said.ID), m.isHealthy(p) && hearsLeader
		if p.welcome && (healthy && !bestHealthy || healthy == bestHealthy && match >= bestMatch) {
			best, bestMatch, bestHealthy = n, match, healthy
		}
	}
	return best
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
		if id != uint64(m.incarnation.ID) { // to hear of a later term is how a leader learns that it leads no more
			_ = m.node.Step(&pb.Message{Type: pb.MsgAppResp.Enum(), From: &id, To: new(uint64(m.incarnation.ID)), Term: new(m.term + 1)})
			return
		}
	}
}
