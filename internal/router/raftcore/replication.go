package raftcore

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

const (
	// maxLagTicks is how long a follower may lack an entry before it counts as behind.
	maxLagTicks = 20
	// resendTicks is how long an append suppresses its duplicates.
	resendTicks = 10
	// snapshotAckTicks is how long the leader waits for the acknowledgement of a snapshot before it reports the
	// snapshot to raft as finished. Raft then probes the follower. A probe that crosses the acknowledgement has
	// the log after the snapshot sent twice.
	snapshotAckTicks = 20
	// commonLogShare divides Config.LogBytes into the size at which entries that no member needs are dropped.
	commonLogShare = 16
	// A step is large from 1/largeStepShare of Config.LogBytes on.
	largeStepShare = 64
	// minLogBytes is how much log a full disk retains.
	minLogBytes = 1 << 20
)

// replication is the leader's state for one connected follower, beside raft's own.
type replication struct {
	goal uint64 // the leader's last index when the follower last reached its goal
	lag  int    // ticks since then
	late bool   // it took maxLagTicks or more to reach that goal

	lastAppend   sentAppend // cleared by the follower's acknowledgement
	sentEmpty    bool       // an append without entries was sent in this tick
	snapshot     snapshotTransfer
	snapshotWait int // ticks until a snapshot that was sent is reported to raft; 0: none is due
}

// isLagging reports whether the follower gets entries later than maxLagTicks after the leader.
func (r *replication) isLagging() bool { return r.late || r.lag >= maxLagTicks }

// sentAppend identifies a MsgApp.
type sentAppend struct {
	after, last, commit uint64
	ticks               int // for which it still suppresses duplicates
}

// snapshotTransfer lasts from the start of a snapshot until the follower has caught up with the log after
// it.
type snapshotTransfer struct {
	index uint64 // 0: there is no transfer
	sent  int    // bytes
}

// raftProgress returns raft's progress for a member. It is zero unless this member is the leader.
func (m *Member) raftProgress(id ID) (found tracker.Progress) {
	if m.term != 0 {
		m.node.WithProgress(func(of uint64, _ raft.ProgressType, p tracker.Progress) {
			if of == uint64(id) {
				found = p
			}
		})
	}
	return found
}

// matchIndex returns the last index that a member has acknowledged to this leader.
func (m *Member) matchIndex(id ID) uint64 { return m.raftProgress(id).Match }

func (m *Member) tickReplication() {
	for n := range m.peers {
		p := &m.peers[n]
		if !p.admitted {
			continue
		}
		p.lastAppend.ticks, p.sentEmpty = max(0, p.lastAppend.ticks-1), false
		if p.snapshotWait == 1 { // raft ignores this if the acknowledgement has let replication resume
			m.node.ReportSnapshot(uint64(p.hello.ID), raft.SnapshotFinish)
		}
		p.snapshotWait = max(0, p.snapshotWait-1)
		if p.goal == 0 {
			p.goal = m.log.last()
		}
		match := m.matchIndex(p.hello.ID)
		if p.lag++; match >= p.goal {
			p.goal, p.lag, p.late = m.log.last(), 0, p.lag >= maxLagTicks
		}
		if match >= p.snapshot.index && m.log.bytesAfter(min(match, m.log.last())) <= m.logLimit()/2 {
			p.snapshot = snapshotTransfer{}
		}
	}
}

// isNeedless reports whether a message is an empty append that the follower can do without.
//
// Raft sends one to announce each commit, and one for each heartbeat response while entries are in flight.
// The next append or heartbeat has the commit index too, and one probe in a tick detects a lost append.
func (m *Member) isNeedless(p *peer, msg *pb.Message) bool {
	return msg.GetType() == pb.MsgApp && len(msg.GetEntries()) == 0 && p.sentEmpty && m.transferTicks == 0 &&
		m.raftProgress(p.hello.ID).State == tracker.StateReplicate
}

// repeatsAppend records an append, and reports whether it only repeats the previous one.
//
// Raft repeats an unanswered append for every heartbeat response. Heartbeats overtake appends, and there is
// one for each ReadIndex round, so the repeats would flood a slow link. The connection is reliable: the
// first copy arrives, or the connection ends.
func (m *Member) repeatsAppend(p *peer, msg *pb.Message) bool {
	if msg.GetType() != pb.MsgApp {
		return false
	}
	before := p.lastAppend
	now := sentAppend{msg.GetIndex(), msg.GetIndex() + uint64(len(msg.GetEntries())), msg.GetCommit(), resendTicks}
	// With a full window raft sends an empty append instead, whose commit index is of no use to the follower yet.
	if before.ticks > 0 && now.last == now.after && m.raftProgress(p.hello.ID).MsgAppFlowPaused {
		return true
	}
	if before.ticks > 0 && before.after == now.after {
		same := before.last == now.last && before.commit == now.commit
		if same || m.raftProgress(p.hello.ID).State == tracker.StateProbe {
			return true
		}
	}
	p.lastAppend, p.sentEmpty = now, p.sentEmpty || now.last == now.after
	return false
}

// queueSnapshot has the rows sent after the next write. If the recipient is not connected, raft learns of
// the failure when it connects.
func (m *Member) queueSnapshot(msg *pb.Message) {
	if p := m.recipient(msg); p != nil && m.term != 0 {
		p.snapshot, p.snapshotWait = snapshotTransfer{index: PositionOf(msg.GetSnapshot()).Index}, 0
		m.disk.next.Snapshots = append(m.disk.next.Snapshots, msg)
	}
}

// logLimit returns the size at which the log is compacted. On a small disk the log gets a quarter of the
// free space, so that most of it is left to the rows.
func (m *Member) logLimit() int {
	return int(min(int64(m.cfg.LogBytes), m.disk.freeBytes/4+int64(m.log.bytesAfter(0))/4+minLogBytes))
}

// dropCommonLog discards the entries that all members have applied, and returns like compactLog. Pebble then
// drops most entries from its memtable, instead of writing them a second time.
//
// A log with a large step is cut only where the disk has stored the rows. A later cut would make it store the values
// that it is about to delete in memory.
func (m *Member) dropCommonLog() (cut uint64) {
	a, b := m.others()
	cut = min(m.disk.applied, m.peers[a].status.Applied, m.peers[b].status.Applied)
	if m.lastLarge > m.log.base {
		cut = min(cut, m.disk.stored)
	}
	if cut <= m.log.base || m.log.bytesAfter(0)-m.log.bytesAfter(cut) < m.cfg.LogBytes/commonLogShare {
		return 0
	}
	if m.term != 0 && cut > min(m.matchIndex(m.peers[a].hello.ID), m.matchIndex(m.peers[b].hello.ID)) {
		return 0 // an acknowledgement is missing, so raft would send a snapshot
	}
	m.log.compact(cut)
	return cut
}

// compactLog shortens a log that is over its limit to half of it. It returns the first index that stays on
// disk, or 0.
//
// A follower that is getting a snapshot needs the log after it, so the leader retains that. A follower can
// catch up only if the log grows more slowly than the snapshot is sent. The retained log may therefore
// exceed the limit by twice the bytes sent. Beyond that, or on a full disk, the leader drops it, and the
// follower will get another snapshot.
func (m *Member) compactLog() (cut uint64) {
	limit := m.logLimit()
	if m.log.bytesAfter(0) <= limit {
		return m.dropCommonLog()
	}
	cut = min(m.log.indexLeaving(limit/2), m.disk.applied)
	for n := range m.peers {
		p := &m.peers[n]
		if p.snapshot.index == 0 || m.term == 0 {
			continue
		}
		needed := min(max(p.snapshot.index, m.matchIndex(p.hello.ID)), m.log.last())
		if m.disk.freeBytes > 0 && m.log.bytesAfter(needed) <= limit+2*p.snapshot.sent {
			cut = min(cut, needed)
		}
	}
	// Each compaction costs a range deletion, so it has to be worth one.
	if cut <= m.log.base || m.log.bytesAfter(0)-m.log.bytesAfter(cut) < limit/4 {
		return 0
	}
	m.log.compact(cut)
	return cut
}
