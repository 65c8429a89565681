package raftcore

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Config holds a member's constant settings.
type Config struct {
	// LogBytes is how much of the log stays on disk for members that come back. A member that lacks
	// earlier entries gets a snapshot. Each entry counts with entryOverhead.
	LogBytes int
	// CacheBytes is how much of the applied log stays in memory; 0 means 4 MiB.
	CacheBytes int
	// PieceBytes is the size of the longest entry; 0 means 1 MiB.
	PieceBytes int
}

// Member is one router of a group.
type Member struct {
	cfg         Config
	incarnation Incarnation
	rows        bool
	epoch       uint64
	at          Position // of the rows, once all queued writes are complete

	log   *log
	node  *raft.RawNode
	disk  disk
	whole whole

	peers      [Members]peer
	seen       [Members]Incarnation
	refused    string
	hurry      int // ticks in which to campaign without waiting for the election timeout
	leaderless int // ticks since a leader was known

	leadership
}

// leadership is the state of one term as leader. A follower has the zero value.
type leadership struct {
	term   uint64
	own    bool     // the first entry of the term is applied
	core   bool     // a core was started
	steps  []uint64 // proposed and not yet applied
	asked  uint64   // the latest ReadIndex round that the core wants
	asking uint64   // the round under way
	yields int      // ticks until a leadership transfer ends by stepping down; 0: there is none
	watchdog
}

// New returns a member with the state on its volume.
func New(cfg Config, s Stored) *Member {
	cfg.PieceBytes, cfg.CacheBytes = cmp.Or(cfg.PieceBytes, pieceBytes), cmp.Or(cfg.CacheBytes, 4<<20)
	m := &Member{cfg: cfg, incarnation: s.Incarnation, rows: s.Rows, epoch: s.Epoch, at: s.At, seen: s.Seen}
	m.disk = disk{seen: s.Seen, applied: s.At.Index, room: math.MaxInt64}
	if s.Seen[s.ID.Number()].ID == s.ID {
		m.refused = wasRefused
	}
	m.begin(&s)
	return m
}

// electionTicks is the minimum election timeout. The maximum is twice as long.
const electionTicks = 10

func (m *Member) begin(s *Stored) {
	m.log = newLog(s, &m.at)
	node, err := raft.NewRawNode(&raft.Config{
		ID: uint64(m.incarnation.ID), ElectionTick: electionTicks, HeartbeatTick: 1, Storage: m.log, Applied: m.at.Index,
		MaxSizePerMsg: pieceBytes, MaxInflightMsgs: 64, MaxInflightBytes: 16 * pieceBytes,
		MaxCommittedSizePerReady: 16 * pieceBytes, AsyncStorageWrites: true,
		CheckQuorum: true, PreVote: true, StepDownOnRemoval: true, DisableProposalForwarding: true, Logger: silent{},
	})
	if err != nil {
		panic(err) // the settings are constants
	}
	m.node = node
}

// Leads returns the leader's number, or -1.
func (m *Member) Leads() int {
	if lead := m.node.BasicStatus().Lead; lead != raft.None && m.refused == "" {
		return ID(lead).Number()
	}
	return -1
}

// Refused returns the reason for which this volume cannot take part, or "".
func (m *Member) Refused() string { return m.refused }

// Step processes inputs, and overwrites e with the resulting effects.
func (m *Member) Step(inputs []Input, e *Effects) {
	*e = Effects{}
	for i := range inputs {
		switch in := &inputs[i]; {
		case in.Kind == InWritten:
			m.finishWrite(int64(in.N), e)
		case in.Kind == InMessage && in.Message.GetType() == pb.MsgSnap:
			m.receiveSnapshot(in, e)
		case m.refused == "":
			m.input(in, e)
		}
	}
	if m.refused != "" {
		m.endLeadership(e)
	}
	for more := true; more; more = m.startWrite(e) {
		m.handleReady(0, e)
	}
}

func (m *Member) input(in *Input, e *Effects) {
	switch in.Kind {
	case InTick:
		m.tick(e)
	case InHello:
		m.meet(in.From, in.Hello, e)
	case InDown:
		m.part(in.From)
	case InRefused:
		m.refuse(in.Text)
	case InMessage:
		m.receive(in.From, in.Message)
	case InPropose:
		m.propose(in)
	case InReadIndex:
		if in.Epoch == m.term {
			m.asked = in.N
			m.ask()
		}
	case InTransferLeadership:
		m.yield(in.From)
	case InStatus:
		m.peers[in.From].status, m.peers[in.From].silent = in.Status, 0
	case InRoom:
		m.disk.room = int64(in.N)
	case InSnapshotSent:
		m.peers[in.From].snapshot.sent += int(in.N)
	case InSnapshotDone:
		m.peers[in.From].snapshotWait = snapshotAckTicks
	case InProbed:
		if in.Epoch == m.term {
			m.probed, m.unanswered = true, 0
		}
	}
}

func (m *Member) tick(e *Effects) {
	m.disk.tick()
	for n := range m.peers {
		m.peers[n].silent++
	}
	// A follower with a stalled disk could not serve as leader, so its election timer stops.
	eligible := m.term != 0 || !m.disk.isStalled()
	if eligible && (m.Leads() >= 0 || m.leaderless%m.disk.electionSlowdown() == 0) {
		m.node.Tick()
	}
	if m.at.Group == 0 {
		m.bootstrap()
	}
	if m.term != 0 {
		m.addMember()
		m.tickReplication()
		m.tickYield()
		m.tickWatchdog(e)
	}
	if m.leaderless++; m.Leads() >= 0 {
		m.leaderless, m.hurry = 0, 0
	}
	if m.hurry > 0 {
		if m.hurry--; m.first() && eligible && m.node.BasicStatus().RaftState != raft.StateCandidate {
			_ = m.node.Campaign()
		}
	}
}

// receive gives raft a message of an admitted member.
func (m *Member) receive(from int, msg *pb.Message) {
	p := &m.peers[from]
	if !p.welcome || uint64(p.said.ID) != msg.GetFrom() || msg.GetTo() != uint64(m.incarnation.ID) {
		return
	}
	if msg.GetTerm() >= m.node.BasicStatus().GetTerm() && m.log.contradictsApplied(msg) {
		m.refused = lostCommits
		return
	}
	if msg.GetType() == pb.MsgAppResp && !msg.GetReject() { // a lost append is followed by many rejections
		p.lastAppend = sentAppend{}
	}
	_ = m.node.Step(msg) // raft ignores messages that do not fit its state
}

// receiveSnapshot gives raft a snapshot, and has the staged rows installed or discarded.
func (m *Member) receiveSnapshot(in *Input, e *Effects) {
	if m.refused == "" {
		m.receive(in.From, in.Message)
		m.handleReady(in.N, e)
	}
	if w := &m.disk.next; w.Install == nil || w.Install.Staged != in.N {
		w.Discard = append(w.Discard, in.N)
	}
}

// propose appends a step of the current core to the log.
func (m *Member) propose(in *Input) {
	if in.Epoch != m.term || !m.core || m.yields != 0 {
		return
	}
	m.steps = append(m.steps, in.N)
	for _, piece := range pieces(in.Step, m.cfg.PieceBytes) {
		_ = m.node.Propose(piece) // fails only if leadership is lost, which ends the core in this Step
	}
}

// ask starts a ReadIndex round. A round that is under way may have started before the latest command, so
// it cannot be shared: the next round starts when it ends.
func (m *Member) ask() {
	if m.asking == 0 && m.asked != 0 {
		m.asking, m.asked = m.asked, 0
		m.node.ReadIndex(binary.LittleEndian.AppendUint64(nil, m.asking))
	}
}

// handleReady turns raft's output into effects and queued writes. staged identifies the snapshot that raft
// was just given, if any.
func (m *Member) handleReady(staged uint64, e *Effects) {
	for m.refused == "" && m.node.HasReady() {
		r := m.node.Ready()
		s := m.node.BasicStatus()
		if m.term != 0 && (s.RaftState != raft.StateLeader || s.GetTerm() != m.term) {
			m.endLeadership(e)
		}
		if m.term == 0 && s.RaftState == raft.StateLeader {
			m.term = s.GetTerm()
			for n := range m.peers {
				m.peers[n].replication = replication{}
			}
		}
		m.queueSave(&r, staged)
		for _, entry := range r.CommittedEntries {
			m.apply(entry)
		}
		for _, msg := range r.Messages {
			m.route(msg, e)
		}
		for _, state := range r.ReadStates {
			if n := binary.LittleEndian.Uint64(state.RequestCtx); n == m.asking {
				e.ReadIndexConfirmed, m.asking = n, 0
				m.ask()
			}
		}
	}
}

// route sends a message of raft now, or queues it behind the next write.
//
// A leader's messages, heartbeat responses and pre-votes promise nothing about this member's disk. All
// others wait, vote requests too: otherwise a member could win a term that its disk does not know.
func (m *Member) route(msg *pb.Message, e *Effects) {
	w := &m.disk.next
	switch {
	case raft.IsLocalMsgTarget(msg.GetTo()):
		w.then = append(w.then, msg.GetResponses()...)
	case msg.GetType() == pb.MsgSnap:
		m.queueSnapshot(msg)
	case m.term != 0 || msg.GetType() == pb.MsgHeartbeatResp || msg.GetType() == pb.MsgPreVote:
		m.send(msg, e)
	default:
		w.then = append(w.then, msg)
	}
}

// recipient returns the connected member that a message is for, or nil.
func (m *Member) recipient(msg *pb.Message) *peer {
	if p := &m.peers[ID(msg.GetTo()).Number()%Members]; p.welcome && uint64(p.said.ID) == msg.GetTo() {
		return p
	}
	return nil
}

func (m *Member) send(msg *pb.Message, e *Effects) {
	if p := m.recipient(msg); p != nil && !m.repeatsAppend(p, msg) {
		e.Messages = append(e.Messages, msg)
	}
}

// endLeadership ends the core, and withdraws the effects that this Step had for it.
func (m *Member) endLeadership(e *Effects) {
	e.Lost = e.Lost || m.core
	e.Leads, e.Synced, e.ReadIndexConfirmed = 0, 0, 0
	m.leadership = leadership{}
	m.disk.next.synced, m.disk.next.Snapshots = 0, nil
}

// apply queues a committed entry for the rows.
func (m *Member) apply(entry *pb.Entry) {
	w := &m.disk.next
	var step []byte
	switch {
	case entry.GetType() != pb.EntryNormal:
		m.at.Conf = m.node.ApplyConfChange(change(entry))
		w.Save.Sync = true // after a crash the member must not fall back by two configurations
	case len(entry.GetData()) == 0: // a leader's first entry, which voids an incomplete step before it
		m.whole = whole{}
		m.own = m.own || entry.GetTerm() == m.term
	default:
		var done bool
		if step, done = m.whole.add(entry.GetData()); !done {
			return
		}
		if entry.GetTerm() == m.term {
			w.synced, m.steps = m.steps[0], m.steps[1:]
		}
	}
	m.at.Index, m.at.Term = entry.GetIndex(), entry.GetTerm()
	s := m.node.BasicStatus()
	w.Applied = append(w.Applied, Applied{Step: step, At: m.at, Live: s.Lead != raft.None && s.GetTerm() == entry.GetTerm()})
}

func change(entry *pb.Entry) pb.ConfChangeI {
	change := &pb.ConfChangeV2{}
	if err := proto.Unmarshal(entry.GetData(), change); err != nil {
		panic(err) // a member has marshaled it
	}
	return change
}

// full reports whether a group has three voters. No core starts before that: an acknowledged write could
// be on a volume that the others do not know.
func full(conf *pb.ConfState) bool {
	return conf != nil && len(conf.GetVoters()) == Members && len(conf.GetVotersOutgoing()) == 0
}

// first reports whether no connected member has a lower number.
func (m *Member) first() bool {
	return !slices.ContainsFunc(m.peers[:m.incarnation.ID.Number()], func(p peer) bool { return p.welcome })
}
