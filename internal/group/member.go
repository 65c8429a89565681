package group

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Config is what a member is told once.
type Config struct {
	// LogBytes is how much of the log is kept for members that come back. Who lacks more is sent all
	// rows.
	LogBytes int
	// PieceBytes is the longest entry; 0: 1 MiB.
	PieceBytes int
}

// Member is one of the routers of a group.
//
// Step may be called when the effects of the call before have been carried out.
type Member struct {
	cfg   Config
	life  Life
	rows  bool
	epoch uint64
	at    Position // of the rows, once the latest effects are carried out

	log   *log
	node  *raft.RawNode
	under *raft.Ready // what the latest effects were made of
	whole whole

	peers   [Members]peer
	seen    [Members]Life
	refused string

	term   uint64 // in which it leads; 0: it does not
	own    bool   // the first entry of that term is in the rows
	core   bool   // one was started
	steps  []uint64
	asked  uint64 // the latest beat that the core wants
	asking uint64 // the one under way
	hurry  int    // ticks in which to look for another leader
	yields int    // ticks until it gives up the lead, whether or not another one has taken it; 0: it does not
}

// New makes a member of what its volume has.
func New(cfg Config, s Stored) *Member {
	if cfg.PieceBytes == 0 {
		cfg.PieceBytes = pieceBytes
	}
	m := &Member{cfg: cfg, life: s.Life, rows: s.Rows, epoch: s.Epoch, at: s.At, seen: s.Seen}
	if s.Seen[s.ID.Number()].ID == s.ID {
		m.refused = wasRefused
	}
	m.begin(&s)
	return m
}

// electionTicks is for how many ticks members hear nothing of a leader before they elect another, at
// least; at most it is twice as long.
const electionTicks = 10

func (m *Member) begin(s *Stored) {
	m.log = newLog(s, &m.at)
	node, err := raft.NewRawNode(&raft.Config{
		ID: uint64(m.life.ID), ElectionTick: electionTicks, HeartbeatTick: 1, Storage: m.log, Applied: m.at.Index,
		MaxSizePerMsg: pieceBytes, MaxInflightMsgs: 64, CheckQuorum: true, PreVote: true, StepDownOnRemoval: true,
		DisableProposalForwarding: true, Logger: silent{},
	})
	if err != nil {
		panic(err) // the settings are constants
	}
	m.node = node
}

// Leads is the number of the member that leads, or -1.
func (m *Member) Leads() int {
	if lead := m.node.BasicStatus().Lead; lead != raft.None {
		return ID(lead).Number()
	}
	return -1
}

// Refused says why this volume can't take part, empty if it can.
func (m *Member) Refused() string { return m.refused }

// Step takes what has happened, and says what is to be done. It reports whether it should be called
// again at once.
func (m *Member) Step(inputs []Input, e *Effects) (again bool) {
	*e = Effects{}
	if m.under != nil {
		m.node.Advance(*m.under)
		m.under = nil
	}
	for i := range inputs {
		if m.refused == "" {
			m.input(&inputs[i], e)
		}
	}
	if m.refused != "" {
		e.Lost = m.term != 0
		m.follow()
		e.Save.Seen = m.seen
		return false
	}
	if m.node.HasReady() {
		ready := m.node.Ready()
		m.under = &ready
		m.carry(&ready, e)
	}
	e.Save.Seen = m.seen
	return m.under != nil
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
		if p := &m.peers[in.From]; p.welcome && uint64(p.said.ID) == in.Message.GetFrom() && in.Message.GetTo() == uint64(m.life.ID) {
			_ = m.node.Step(in.Message) // what does not fit is ignored
		}
	case InPropose:
		m.propose(in)
	case InAsk:
		if in.Epoch == m.term {
			m.asked = in.N
			m.ask()
		}
	case InYield:
		m.yield(in.From)
	}
}

func (m *Member) tick(e *Effects) {
	m.node.Tick()
	if m.at.Group == 0 {
		m.found(e)
	}
	if m.term != 0 {
		m.invite()
		m.tickYield()
	}
	if m.hurry > 0 {
		if m.hurry--; m.node.BasicStatus().Lead != raft.None {
			m.hurry = 0
		} else if m.first() {
			_ = m.node.Campaign()
		}
	}
}

// propose puts a step of the core into the log. What another core wanted is too late.
func (m *Member) propose(in *Input) {
	if in.Epoch != m.term || !m.core {
		return
	}
	m.steps = append(m.steps, in.N)
	for _, piece := range pieces(in.Step, m.cfg.PieceBytes) {
		_ = m.node.Propose(piece) // else it leads no more, and the core ends with this step
	}
}

// ask begins a beat, unless one is under way: that one may have begun before the latest command.
func (m *Member) ask() {
	if m.asking == 0 && m.asked != 0 {
		m.asking, m.asked = m.asked, 0
		m.node.ReadIndex(binary.LittleEndian.AppendUint64(nil, m.asking))
	}
}

// carry makes effects of what raft wants.
func (m *Member) carry(r *raft.Ready, e *Effects) {
	if s := m.node.BasicStatus(); m.term != 0 && (s.RaftState != raft.StateLeader || s.GetTerm() != m.term) {
		e.Lost = m.core
		m.follow()
	} else if m.term == 0 && s.RaftState == raft.StateLeader {
		m.term = s.GetTerm()
	}
	m.save(r, e)
	post := &e.Messages
	if m.term != 0 {
		post = &e.Sooner
	}
	for _, msg := range r.Messages {
		if p := &m.peers[ID(msg.GetTo()).Number()%Members]; p.welcome && uint64(p.said.ID) == msg.GetTo() {
			*post = append(*post, msg)
		}
	}
	applied := 0
	for _, entry := range r.CommittedEntries {
		m.apply(entry, e)
		applied += len(entry.GetData())
	}
	if cut := m.log.shorten(applied, m.cfg.LogBytes); cut != 0 {
		e.Save.Cut = cut
	}
	if m.own && !m.core && full(m.at.Conf) {
		m.core, e.Leads = true, m.term
	}
	for _, state := range r.ReadStates {
		if n := binary.LittleEndian.Uint64(state.RequestCtx); n == m.asking {
			e.Beat, m.asking = n, 0
			m.ask()
		}
	}
}

// follow forgets that it has led.
func (m *Member) follow() {
	m.term, m.own, m.core, m.steps, m.asked, m.asking, m.yields = 0, false, false, nil, 0, 0, 0
}

func (m *Member) save(r *raft.Ready, e *Effects) {
	if !raft.IsEmptyHardState(r.HardState) {
		e.Save.Hard = r.HardState
		_ = m.log.SetHardState(r.HardState)
	}
	if !raft.IsEmptySnap(r.Snapshot) {
		m.at = PositionOf(r.Snapshot)
		at := m.at
		e.Taken, m.whole = &at, whole{}
		_ = m.log.ApplySnapshot(r.Snapshot)
		e.Save.Entries = []*pb.Entry{{Index: new(at.Index), Term: new(at.Term)}}
		e.Save.Cut = at.Index
		m.log.mark, m.log.cut, m.log.grown = at.Index, at.Index, 0
	}
	if len(r.Entries) > 0 {
		_ = m.log.Append(r.Entries)
		e.Save.Entries = append(e.Save.Entries, r.Entries...)
	}
}

// apply takes an entry that two members have on disk.
func (m *Member) apply(entry *pb.Entry, e *Effects) {
	var step []byte
	switch {
	case entry.GetType() != pb.EntryNormal:
		m.at.Conf = m.node.ApplyConfChange(change(entry))
	case len(entry.GetData()) == 0: // the first of a leader: what another one has left without an end never happened
		m.whole = whole{}
		m.own = m.own || entry.GetTerm() == m.term
	default:
		var done bool
		if step, done = m.whole.add(entry.GetData()); !done {
			return
		}
		if entry.GetTerm() == m.term {
			e.Synced = m.steps[0]
			m.steps = m.steps[1:]
		}
	}
	m.at.Index, m.at.Term = entry.GetIndex(), entry.GetTerm()
	s := m.node.BasicStatus()
	e.Applied = append(e.Applied, Applied{Step: step, At: m.at, Live: s.Lead != raft.None && s.GetTerm() == entry.GetTerm()})
}

func change(entry *pb.Entry) pb.ConfChangeI {
	change := &pb.ConfChangeV2{}
	if err := proto.Unmarshal(entry.GetData(), change); err != nil {
		panic(err) // it was checked when it came
	}
	return change
}

// full reports whether a group has all its members. Until it once had, nobody is served: what was
// acknowledged could be on a volume that the others know nothing of.
func full(conf *pb.ConfState) bool {
	return conf != nil && len(conf.GetVoters()) == Members && len(conf.GetVotersOutgoing()) == 0
}

// first reports whether no connected member comes before this one.
func (m *Member) first() bool {
	return !slices.ContainsFunc(m.peers[:m.life.ID.Number()], func(p peer) bool { return p.welcome })
}
