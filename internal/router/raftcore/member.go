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
	// LogBytes is how much of the log is retained on disk for members that reconnect. A member that lacks
	// earlier entries gets a snapshot. Each entry counts with entryOverhead.
	LogBytes int
	// CacheBytes is how much of the applied log stays in memory; 0 means 4 MiB.
	CacheBytes int
	// FailoverTicks is how long a leader may be silent or hung before it is replaced. It is at least
	// electionTicks, which 0 also means.
	FailoverTicks int
}

// Member is the raft state machine of one router in a group.
type Member struct {
	cfg         Config
	incarnation Incarnation
	hasRows     bool
	epoch       uint64
	at          Position // of the rows, once all queued writes are complete

	log       *log
	node      *raft.RawNode
	disk      disk
	assembler stepAssembler
	lastLarge uint64 // the index of the latest large step that was applied

	peers             [Members]peer
	seen              [Members]Incarnation
	refused           string
	fastElectionTicks int // ticks in which to campaign without waiting for the election timeout
	leaderlessTicks   int // ticks since a leader was known
	timer             electionTimer
	rejoin            rejoin

	links     [Members]link
	shortfall Shortfall
	calm      int // ticks for which the leader has reported no shortfall

	leadership
}

// leadership is the state of one term as leader. A follower has the zero value.
type leadership struct {
	term              uint64
	termApplied       bool     // the first entry of the term is applied
	coreStarted       bool     // a core was started
	pendingSteps      []uint64 // numbers of the steps that are proposed and not yet applied
	readIndexInFlight uint64   // the ReadIndex round in flight
	transferTicks     int      // ticks until a leadership transfer times out; 0 if there is none
	watchdog
}

// New returns a member with the state on its volume.
func New(cfg Config, s Stored) *Member {
	cfg.CacheBytes = cmp.Or(cfg.CacheBytes, 4<<20)
	cfg.FailoverTicks = max(cfg.FailoverTicks, electionTicks)
	m := &Member{cfg: cfg, incarnation: s.Incarnation, hasRows: s.Rows, epoch: s.Epoch, at: s.At, seen: s.Seen}
	m.disk = disk{seen: s.Seen, applied: s.At.Index, freeBytes: math.MaxInt64}
	if s.Seen[s.ID.Number()].ID == s.ID {
		m.refused = wasRefused
	}
	m.initRaft(&s)
	return m
}

// windowBytes limits the entries in flight to a follower, and those that one Ready applies.
const windowBytes = 16 << 20

func (m *Member) initRaft(s *Stored) {
	m.log = newLog(s, &m.at)
	node, err := raft.NewRawNode(&raft.Config{
		ID: uint64(m.incarnation.ID), ElectionTick: m.cfg.FailoverTicks, HeartbeatTick: 1, Storage: m.log, Applied: m.at.Index,
		MaxSizePerMsg: MaxChunkBytes, MaxInflightMsgs: windowBytes / MaxChunkBytes, MaxInflightBytes: windowBytes,
		MaxCommittedSizePerReady: windowBytes, AsyncStorageWrites: true,
		CheckQuorum: true, PreVote: true, StepDownOnRemoval: true, DisableProposalForwarding: true, Logger: discardLogger{},
	})
	if err != nil {
		panic(err) // the settings are constants
	}
	m.node = node
}

// Leader returns the leader's number, or -1 if none is known.
func (m *Member) Leader() int {
	if lead := m.node.BasicStatus().Lead; lead != raft.None && m.refused == "" {
		return ID(lead).Number()
	}
	return -1
}

// Refused returns the reason why this volume is fenced from the group, or "".
func (m *Member) Refused() string { return m.refused }

// Step processes inputs, and overwrites e with the resulting effects.
func (m *Member) Step(inputs []Input, e *Effects) {
	*e = Effects{}
	for i := range inputs {
		switch in := &inputs[i]; {
		case in.Kind == InWritten:
			m.disk.stored = in.Stored
			m.finishWrite(int64(in.N), e)
		case in.Kind == InMessage && in.Message.GetType() == pb.MsgSnap:
			m.receiveSnapshot(in, e)
		case m.refused == "":
			m.handleInput(in, e)
		}
	}
	if m.refused != "" {
		m.endLeadership(e)
	}
	for more := true; more; more = m.startWrite(e) {
		m.handleReady(0, e)
	}
}

func (m *Member) handleInput(in *Input, e *Effects) {
	switch in.Kind {
	case InTick:
		m.tick(e)
	case InHello:
		m.admitPeer(in.From, in.Hello, e)
	case InDown:
		m.handleDisconnect(in.From)
	case InRefused:
		m.fence(in.Text)
	case InMessage:
		m.receiveMessage(in.From, in.Message)
	case InPropose:
		m.propose(in)
	case InReadIndex:
		if in.Epoch == m.term {
			m.readIndexInFlight = in.N
			m.node.ReadIndex(binary.LittleEndian.AppendUint64(nil, in.N))
		}
	case InTransferLeadership:
		m.transferLeadership(in.From)
	case InStatus:
		m.receiveStatus(in)
	case InTraffic:
		m.links[in.From].sampled.add(in.Traffic)
	case InServers:
		if in.Epoch == m.term {
			m.servers, m.serversValidTicks = in.Servers, serversLifetimeTicks
		}
	case InFreeBytes:
		m.disk.freeBytes = int64(in.N)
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
	m.tickLinks()
	m.tickShortfall()
	for n := range m.peers {
		m.peers[n].statusAge++
		m.peers[n].messageAge++
	}
	// A follower with a stalled disk could not serve as leader, so its election timer stops.
	eligible := m.term != 0 || !m.disk.isStalled()
	if eligible && (m.Leader() >= 0 || m.leaderlessTicks%m.disk.electionSlowdown() == 0) {
		m.tickRaft()
	}
	// Raft detects a silent leader by that timer. Without it, the leader's missing status reports do.
	if leader := m.Leader(); !eligible && leader >= 0 && m.peers[leader].statusAge >= m.cfg.FailoverTicks {
		_ = m.node.ForgetLeader()
	}
	if m.at.Group == 0 {
		m.bootstrap()
	}
	if m.term != 0 {
		m.addMember()
		m.tickReplication()
		m.tickTransfer()
		m.tickWatchdog(e)
	}
	m.tickRejoin()
	m.tickAbsence()
	if m.leaderlessTicks++; m.Leader() >= 0 {
		m.leaderlessTicks, m.fastElectionTicks = 0, 0
	}
	if m.fastElectionTicks > 0 {
		if m.fastElectionTicks--; m.hasLowestNumber() && eligible && m.node.BasicStatus().RaftState != raft.StateCandidate {
			_ = m.node.Campaign()
		}
	}
}

// receiveMessage passes a message from an admitted member to raft.
func (m *Member) receiveMessage(from int, msg *pb.Message) {
	p := &m.peers[from]
	if !p.admitted || uint64(p.hello.ID) != msg.GetFrom() || msg.GetTo() != uint64(m.incarnation.ID) {
		return
	}
	p.messageAge = 0
	if msg.GetTerm() >= m.node.BasicStatus().GetTerm() && m.log.contradictsApplied(msg) {
		m.refused = lostCommits
		return
	}
	if msg.GetType() == pb.MsgAppResp && !msg.GetReject() { // a lost append is followed by many rejections
		p.lastAppend = sentAppend{}
	}
	// Raft ignores candidates for an election timeout after each append. On a slow link, appends keep arriving
	// long after their sender has stepped down.
	if isVoteRequest(msg) && m.leaderHasSteppedDown() {
		_ = m.node.ForgetLeader()
	}
	_ = m.node.Step(msg) // raft ignores messages that do not fit its state
	m.resolveSplitVote(from, msg)
}

func isVoteRequest(msg *pb.Message) bool {
	return msg.GetType() == pb.MsgPreVote || msg.GetType() == pb.MsgVote
}

// receiveSnapshot gives raft a snapshot, and has the staged rows installed or discarded.
func (m *Member) receiveSnapshot(in *Input, e *Effects) {
	if m.refused == "" {
		m.receiveMessage(in.From, in.Message)
		m.handleReady(in.N, e)
	}
	if w := &m.disk.next; w.Install == nil || w.Install.Staged != in.N {
		w.Discard = append(w.Discard, in.N)
	}
}

// propose appends a step of the current core to the log.
func (m *Member) propose(in *Input) {
	if in.Epoch != m.term || !m.coreStarted || m.transferTicks != 0 {
		return
	}
	m.pendingSteps = append(m.pendingSteps, in.N)
	in.Step(func(chunk []byte) {
		_ = m.node.Propose(chunk) // copies it; fails only if leadership is lost, which ends the core in this Step
	})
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
			m.applyEntry(entry)
		}
		for _, msg := range r.Messages {
			m.routeMessage(msg, e)
		}
		for _, state := range r.ReadStates {
			if n := binary.LittleEndian.Uint64(state.RequestCtx); n == m.readIndexInFlight {
				e.ReadIndexConfirmed, m.readIndexInFlight = n, 0
			}
		}
	}
}

// routeMessage sends a raft message now, or queues it behind the next write.
//
// A leader's messages, heartbeat responses and pre-votes promise nothing about this member's disk. All
// others wait, vote requests too: otherwise a member could win a term that is not on its disk.
func (m *Member) routeMessage(msg *pb.Message, e *Effects) {
	w := &m.disk.next
	switch {
	case raft.IsLocalMsgTarget(msg.GetTo()):
		w.responses = append(w.responses, msg.GetResponses()...)
	case msg.GetType() == pb.MsgSnap:
		m.queueSnapshot(msg)
	case m.term != 0 || msg.GetType() == pb.MsgHeartbeatResp || msg.GetType() == pb.MsgPreVote:
		m.sendMessage(msg, e)
	default:
		w.responses = append(w.responses, msg)
	}
}

// recipient returns the connected member that a message is for, or nil.
func (m *Member) recipient(msg *pb.Message) *peer {
	if p := &m.peers[ID(msg.GetTo()).Number()%Members]; p.admitted && uint64(p.hello.ID) == msg.GetTo() {
		return p
	}
	return nil
}

func (m *Member) sendMessage(msg *pb.Message, e *Effects) {
	if p := m.recipient(msg); p != nil && !m.isNeedless(p, msg) && !m.repeatsAppend(p, msg) {
		e.Messages = append(e.Messages, msg)
	}
}

// endLeadership ends the core, and withdraws the effects that this Step had for it.
func (m *Member) endLeadership(e *Effects) {
	e.Lost = e.Lost || m.coreStarted
	e.Leads, e.Synced, e.ReadIndexConfirmed = 0, 0, 0
	m.leadership = leadership{}
	m.disk.next.synced, m.disk.next.Snapshots = 0, nil
}

// applyEntry queues a committed entry to be applied to the rows.
func (m *Member) applyEntry(entry *pb.Entry) {
	w := &m.disk.next
	var step Chunks
	switch {
	case entry.GetType() != pb.EntryNormal:
		for n := range m.peers {
			m.peers[n].sentEmpty = false // followers learn of this commit at once
		}
		m.at.Conf = m.node.ApplyConfChange(decodeConfChange(entry))
		w.Save.Sync = true // after a crash the member must not fall back by two configurations
	case len(entry.GetData()) == 0: // a leader's first entry, which voids an incomplete step before it
		m.assembler = stepAssembler{}
		m.termApplied = m.termApplied || entry.GetTerm() == m.term
	default:
		var done bool
		if step, done = m.assembler.addChunk(entry.GetData()); !done {
			return
		}
		if len(step) > 1 && step.Size() >= m.cfg.LogBytes/largeStepShare {
			m.lastLarge = entry.GetIndex()
		}
		if entry.GetTerm() == m.term {
			w.synced, m.pendingSteps = m.pendingSteps[0], m.pendingSteps[1:]
		}
	}
	m.at.Index, m.at.Term = entry.GetIndex(), entry.GetTerm()
	s := m.node.BasicStatus()
	w.Applied = append(w.Applied, Applied{Step: step, At: m.at, Live: s.Lead != raft.None && s.GetTerm() == entry.GetTerm()})
}

func decodeConfChange(entry *pb.Entry) pb.ConfChangeI {
	change := &pb.ConfChangeV2{}
	if err := proto.Unmarshal(entry.GetData(), change); err != nil {
		panic(err) // a member has marshaled it
	}
	return change
}

// hasAllVoters reports whether a group has three voters. No core starts before that: an acknowledged write
// could be on a volume that is unknown to the others.
func hasAllVoters(conf *pb.ConfState) bool {
	return conf != nil && len(conf.GetVoters()) == Members && len(conf.GetVotersOutgoing()) == 0
}

// hasLowestNumber reports whether no connected member has a lower number.
func (m *Member) hasLowestNumber() bool {
	return !slices.ContainsFunc(m.peers[:m.incarnation.ID.Number()], func(p peer) bool { return p.admitted })
}
