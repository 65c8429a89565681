package sim

import (
	"encoding/binary"
	"fmt"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// member is one router of a RaftGroup, with its disk. It drives raftcore.Member as internal/router/raftnode
// does, and the core as internal/router/failover does.
type member struct {
	group  *RaftGroup
	n      int
	volume // as the process sees it, including unsynced writes
	diskState
	times      rows.RowClock
	wallOffset int64            // offset of its wall clock, in milliseconds
	raft       *raftcore.Member // nil: down

	inbox      [raftcore.Members]inbox
	link       [raftcore.Members]int // the connection to each member, as known to the state machine; 0: none
	sending    [raftcore.Members]transfer
	lastLeader int
	ticks      int
	nextTick   int64 // monotonic milliseconds; used by RaftGroup.pass

	faults       diskFaults
	network      linkFaults
	partitioned  [raftcore.Members]bool // no connection to these members is possible
	holdFrom     [raftcore.Members]bool // messages from these members are held back
	crashOnWrite bool                   // it is killed during its next write to the raft log
	ticksStopped bool                   // it gets no ticks, so it does not notice that it has lost its quorum
	paused       bool                   // the process is paused
	stuck        bool                   // its core is blocked, while the state machine runs
	staleBackup  bool                   // its volume was restored from a stale backup, and is not yet wiped

	r                 *Router // its core; nil unless it is a leader
	epoch             uint64
	proposal          uint64 // number of the proposal in flight; 0: none
	probe             uint64 // the ReadIndex round that the watchdog's probe waits for; 0: none
	reportedFreeBytes int64  // the free space last reported to the core
	began             int64  // RaftGroup.clock when its core started
	lastRequest       int64  // RaftGroup.clock when its core last got requests
	gate              readIndexGate
}

// memberConfig has limits so small that each step takes several entries, and that a short downtime needs
// stubs or a snapshot.
var memberConfig = raftcore.Config{LogBytes: 8000, CacheBytes: 1500}

// chunkBytes makes each step span two log entries.
const chunkBytes = 5

// probeTicks is the time between two probes for the watchdog.
const probeTicks = 5

func (m *member) start() {
	if m.staleBackup && m.passesForLatest() {
		m.wipe()
		return
	}
	m.disk.Starts++
	m.disk.Random = m.group.rng.Uint64()
	m.diskState = diskState{synced: m.clone(), staged: map[uint64]journaldisk.Volume{}}
	if d := m.group.World.journals; d != nil {
		m.mirror = d.Join(m.files, &m.disk, m.rows, m.findSteps)
	}
	m.raft, m.times, m.lastLeader = raftcore.New(m.group.config, m.disk), rows.RowClock{}, -1
	m.inbox, m.link, m.sending = [raftcore.Members]inbox{}, [raftcore.Members]int{}, [raftcore.Members]transfer{}
	m.group.World.Printf("* member %d starts", m.n)
	for _, o := range m.group.members {
		m.connect(o)
	}
}

// kill stops the member as a power loss does: any number of its last unsynced writes are lost.
func (m *member) kill() {
	if m.raft == nil {
		return
	}
	m.group.World.Printf("* member %d is killed", m.n)
	m.stopCore()
	m.flush(m.group.rng.IntN(len(m.unsynced) + 1))
	if m.mirror != nil {
		m.synced.files = m.mirror.CutPower(&m.synced.disk)
	}
	m.raft, m.volume, m.diskState, m.paused = nil, *m.synced, diskState{}, false
	for _, o := range m.group.members {
		o.notifyDown(m)
	}
}

// coreRuns reports whether the member has a core that can take a step.
func (m *member) coreRuns() bool { return m.r != nil && !m.paused && !m.stuck }

// tick gives the member's state machine one tick, and does the driver's periodic work.
func (m *member) tick() {
	if m.raft == nil || m.ticksStopped || m.paused {
		return
	}
	if m.coreRuns() && m.r.core.Standing().Fenced != sessions.Unfenced { // a server has seen a later leader
		m.resign(m.n)
	}
	m.ticks++
	m.step(raftcore.Input{Kind: raftcore.InFreeBytes, N: uint64(m.freeBytes())}, raftcore.Input{Kind: raftcore.InTick})
	for _, o := range m.group.members {
		if o != m {
			m.tickSession(o)
		}
	}
	if reason := m.raft.Refused(); reason != "" && !m.staleBackup {
		panic(fmt.Sprintf("member %d refuses to take part, though no volume has lost anything: %s", m.n, reason))
	}
	if m.coreRuns() {
		m.reportFreeSpace()
		m.probeCore()
		m.reportServers()
	}
}

// reportFreeSpace notifies the core when the free space on the fullest disk changes.
func (m *member) reportFreeSpace() {
	if budget := m.raft.FreeBytes(); budget != m.reportedFreeBytes {
		m.reportedFreeBytes = budget
		m.group.World.As(m.r, func() { m.r.Step(step.Input{Kind: step.InJournalSpace, Args: command.Args{N: budget}}) })
	}
}

// probeCore feeds the watchdog. A probe passes the ReadIndex gate, as every command does.
func (m *member) probeCore() {
	switch {
	case m.probe != 0 && m.probe <= m.gate.confirmed:
		m.probe = 0
		m.step(raftcore.Input{Kind: raftcore.InProbed, Epoch: m.epoch})
	case m.probe == 0 && m.ticks%probeTicks == 0:
		m.probe = m.requireNextRound()
	}
}

// resign stops the core, and transfers leadership to a member or, given this member's own number, to any.
func (m *member) resign(to int) {
	m.stopCore()
	m.step(raftcore.Input{Kind: raftcore.InTransferLeadership, From: to})
}

// step gives the state machine inputs, and carries out its effects.
func (m *member) step(inputs ...raftcore.Input) {
	var e raftcore.Effects
	m.raft.Step(inputs, &e)
	if e.Lost {
		m.stopCore()
	}
	m.send(e.Messages)
	for _, r := range e.Refusals {
		m.refuse(&r)
	}
	if e.Write != nil {
		m.startWrite(e.Write)
	}
	if leader := m.raft.Leader(); leader != m.lastLeader {
		m.lastLeader = leader
		m.cancelTransfers()
		m.checkSingleLeader()
	}
	if e.Leads != 0 {
		m.stopCore()
		m.startCore(e.Leads)
		m.step(raftcore.Input{Kind: raftcore.InProbed, Epoch: m.epoch})
	}
	if e.Synced != 0 && e.Synced == m.proposal {
		m.finishProposal()
	}
	if e.ReadIndexConfirmed != 0 {
		m.confirmRound(e.ReadIndexConfirmed)
	}
	if e.StepDown != "" {
		m.group.World.Printf("* member %d steps down: %s", m.n, e.StepDown)
		if m.group.StepDowns++; !e.Lost {
			m.resign(e.Successor)
		}
	}
}

// checkSingleLeader panics if two members are leaders in the same term.
func (m *member) checkSingleLeader() {
	if m.lastLeader != m.n || m.disk.Hard == nil {
		return
	}
	term := m.disk.Hard.GetTerm()
	if by, ok := m.group.leaderOfTerm[term]; ok && by != m.disk.ID {
		panic(fmt.Sprintf("members %d and %d lead in term %d", by.Number(), m.n, term))
	}
	m.group.leaderOfTerm[term] = m.disk.ID
}

func (m *member) refuse(r *raftcore.Refusal) {
	if !r.Permanent {
		panic(fmt.Sprintf("member %d is refused: %s", r.To, r.Text))
	}
	o := m.group.members[r.To]
	if !m.hasSession(o) {
		return // the refusal is for an earlier incarnation
	}
	if !o.staleBackup {
		panic(fmt.Sprintf("member %d is refused, with all that it ever had: %s", r.To, r.Text))
	}
	m.group.Refused++
	m.group.World.Printf("* member %d is refused: %s", r.To, r.Text)
	m.postControl(o, raftcore.Input{Kind: raftcore.InRefused, Text: r.Text})
}

// noteApplied handles a proposal that was applied to the member's rows: it records the timestamps of a live
// step, and returns the read results to the core that proposed it.
func (m *member) noteApplied(t *proposal, live bool, reads []journaldisk.Answer) {
	for _, s := range t.steps {
		for _, op := range s.Ops {
			if live {
				m.times.Observe([]byte(op.Key), op.Value, m.group.now())
			}
		}
	}
	if t.by == m.r {
		m.r.answers = append(m.r.answers, reads...)
	}
}

// startCore starts a core on the rows.
func (m *member) startCore(epoch uint64) {
	x, w := m.group, m.group.World
	w.starts++
	x.Failovers += min(1, len(x.leaderOfTerm)-1) // the founder's first term is not a failover
	x.clock++
	w.Printf("* member %d leads, epoch %d", m.n, epoch)
	r := &Router{w: w, volume: m.rows, member: m, incarnation: w.starts, wallOffset: m.wallOffset}
	if epoch > x.epoch {
		x.latest, x.epoch = r, epoch
	}
	r.OnReply = m.holdReply
	m.r, m.epoch, m.proposal, m.began, m.lastRequest = r, epoch, 0, x.clock, 0
	m.gate = readIndexGate{requests: map[uint64]gatedRequest{}, invalidated: map[kv.Hash]int{}}
	cfg := w.Config
	m.reportedFreeBytes = m.raft.FreeBytes()
	cfg.JournalRoom, cfg.ReplicatedJournal = m.reportedFreeBytes, true
	cfg.ServersOnJournalDisk = 0
	cfg.Epoch, cfg.FreshJournalID = epoch, kv.ID{0x1f, byte(w.starts)}
	w.As(r, func() {
		r.core, r.groups = coord.New(cfg), groupRows{}
		must(m.rows.Load(r.core.Restore))
		r.effects.Reset()
		r.stepped = w.now.Mono / 1e6
		now := w.now
		if wall := m.times.Wall(r.stepped, r.stored()); wall != 0 {
			now.Wall = wall
		}
		r.core.Start(now, &r.effects)
		m.checkExpiryClock()
		r.recordLayout()
		r.applyEffects()
	})
}

// checkExpiryClock panics if a failover would make keys expire early. Only a router that has just restarted
// may take the length of the downtime from its wall clock.
func (m *member) checkExpiryClock() {
	x := m.group
	ahead := m.r.core.Vitals().Expiry - m.r.stepped
	if m.times != (rows.RowClock{}) && ahead > x.maxExpiryOffset+step.TickInterval {
		panic(fmt.Sprintf("keys expire %d ms early once member %d leads", ahead-x.maxExpiryOffset, m.n))
	}
	x.maxExpiryOffset = max(x.maxExpiryOffset, ahead)
}

// stopCore discards the core, as kill -9 would.
func (m *member) stopCore() {
	if r := m.r; r != nil {
		m.group.World.As(r, m.group.OnCoreEnd)
		if x := m.group; r == x.latest {
			x.latest, x.noCore.volume, x.noCore.inDoubt = x.noCore, r.volume.Snapshot(), r.inDoubt
		}
		m.r, m.proposal, m.gate, m.probe, m.stuck = nil, 0, readIndexGate{}, 0, false
		r.closeCore()
		m.group.World.As(r, r.dropVolatile)
	}
}

// finishProposal notifies the core that its proposal is committed.
func (m *member) finishProposal() {
	r, seq := m.r, uint64(0)
	for _, s := range m.group.proposals[m.proposal].steps {
		seq = max(seq, s.Seq)
	}
	m.proposal, r.inDoubt = 0, nil
	r.queue = append(r.queue, step.Input{Kind: step.InJournalSynced, Seq: seq})
}

// pumpCore does one piece of the core's pending work, and reports whether there was any.
func (m *member) pumpCore() (moved bool) {
	if m.coreRuns() {
		m.group.World.As(m.r, func() { moved = m.r.Sync() })
	}
	return moved
}

// propose appends journal steps of the member's core to the raft log.
func (m *member) propose(steps []journaldisk.Step) {
	x, r := m.group, m.r
	// The core slews its clock towards its machine's wall clock, and the next core continues from there.
	x.maxExpiryOffset = max(x.maxExpiryOffset, r.core.Vitals().Expiry-r.stepped)
	m.proposal, r.inDoubt = uint64(len(x.proposals)+1), steps
	x.proposals[m.proposal] = proposal{r, steps}
	chunks := raftcore.SplitStep(binary.LittleEndian.AppendUint64(nil, m.proposal), chunkBytes)
	m.step(raftcore.Input{Kind: raftcore.InPropose, Epoch: m.epoch, N: m.proposal, Step: chunks})
}
