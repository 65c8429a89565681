package sim

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// member is a router of a Trio, and its disk. It drives raftcore.Member as internal/router/raftnode does, and the core
// as internal/router/failover.
type member struct {
	x      *Trio
	n      int
	volume // as the process sees it, with writes that are not synced
	diskState
	times rows.Times
	ahead int64            // milliseconds that its wall clock is
	core  *raftcore.Member // nil: down

	inbox      [raftcore.Members]inbox
	link       [raftcore.Members]int // the connections that the state machine knows of; 0: none
	sending    [raftcore.Members]transfer
	lastLeader int
	ticks      int
	nextTick   int64 // steady milliseconds, while its clock keeps time

	faults  diskFaults
	network linkFaults
	cut     [raftcore.Members]bool // no connection
	deaf    [raftcore.Members]bool // their letters are held up
	torn    bool                   // it is killed when it next writes to its log
	frozen  bool                   // its clock stands, so it does not find out that nobody hears it
	still   bool                   // the process is paused
	stuck   bool                   // its core is blocked, while the state machine runs
	older   bool                   // its volume was restored from a copy, and nobody has noticed yet

	r        *Router // nil: it does not serve
	epoch    uint64
	turn     uint64 // the step of the journal that is under way; 0: none
	beat     uint64 // the latest that came back
	probe    uint64 // the beat that the watchdog's probe waits for; 0: none
	roomTold int64  // to the core
	began    int64  // the moment at which its core did
	asked    int64  // and at which that was last asked
	gate     gate
}

// memberConfig is so small that each step has several entries, and that a short absence needs stubs or a
// snapshot.
var memberConfig = raftcore.Config{LogBytes: 8000, CacheBytes: 1500, PieceBytes: 5}

// probeTicks is the time between two probes for the watchdog.
const probeTicks = 5

func (m *member) start() {
	m.disk.Starts++
	m.disk.Random = m.x.rng.Uint64()
	m.diskState = diskState{synced: m.clone(), staged: map[uint64]journaldisk.Volume{}}
	m.core, m.times, m.lastLeader = raftcore.New(memberConfig, m.disk), rows.Times{}, -1
	m.inbox, m.link, m.sending = [raftcore.Members]inbox{}, [raftcore.Members]int{}, [raftcore.Members]transfer{}
	m.x.World.Printf("* member %d starts", m.n)
	for _, o := range m.x.members {
		m.connect(o)
	}
}

// kill ends the member as a power loss does: any number of its last unsynced writes are lost.
func (m *member) kill() {
	m.x.World.Printf("* member %d is killed", m.n)
	m.stop()
	m.flush(m.x.rng.IntN(len(m.unsynced) + 1))
	m.core, m.volume, m.diskState, m.still = nil, *m.synced, diskState{}, false
	for _, o := range m.x.members {
		o.hangUp(m)
	}
}

// coreRuns reports whether the member has a core that can take a step.
func (m *member) coreRuns() bool { return m.r != nil && !m.still && !m.stuck }

// tick tells the member that time has gone by.
func (m *member) tick() {
	if m.core == nil || m.frozen || m.still {
		return
	}
	if m.coreRuns() && m.r.core.Standing().Fenced != sessions.Unfenced { // a server knows a later leader
		m.resign(m.n)
	}
	m.ticks++
	m.step(raftcore.Input{Kind: raftcore.InRoom, N: uint64(m.room())}, raftcore.Input{Kind: raftcore.InTick})
	for _, o := range m.x.members {
		if o != m {
			m.tickSession(o)
		}
	}
	if why := m.core.Refused(); why != "" && !m.older {
		panic(fmt.Sprintf("member %d refuses to take part, though no volume has lost anything: %s", m.n, why))
	}
	if m.coreRuns() {
		m.reportRoom()
		m.probeCore()
	}
}

// reportRoom tells the core about a change of the room on the smallest disk.
func (m *member) reportRoom() {
	if room := m.core.Room(); room != m.roomTold {
		m.roomTold = room
		m.x.World.As(m.r, func() { m.r.Step(step.Input{Kind: step.InJournalRoom, N: room}) })
	}
}

// probeCore feeds the watchdog. A probe passes the reply gate, as every command does.
func (m *member) probeCore() {
	switch {
	case m.probe != 0 && m.probe <= m.beat:
		m.probe = 0
		m.step(raftcore.Input{Kind: raftcore.InProbed, Epoch: m.epoch})
	case m.probe == 0 && m.ticks%probeTicks == 0:
		m.x.clock++
		m.probe = uint64(m.x.clock)
		m.step(raftcore.Input{Kind: raftcore.InReadIndex, Epoch: m.epoch, N: m.probe})
	}
}

// resign ends the core, and transfers leadership to a member or, given this member's own number, to any.
func (m *member) resign(to int) {
	m.stop()
	m.step(raftcore.Input{Kind: raftcore.InTransferLeadership, From: to})
}

// step gives the state machine inputs, and carries out its effects.
func (m *member) step(inputs ...raftcore.Input) {
	var e raftcore.Effects
	m.core.Step(inputs, &e)
	if e.Lost {
		m.stop()
	}
	m.send(e.Messages)
	for _, r := range e.Refusals {
		m.refuse(&r)
	}
	if e.Write != nil {
		m.startWrite(e.Write)
	}
	if leader := m.core.Leads(); leader != m.lastLeader {
		m.lastLeader = leader
		m.cancelTransfers()
		m.led()
	}
	m.beat = max(m.beat, e.ReadIndexConfirmed)
	if e.Leads != 0 {
		m.stop()
		m.lead(e.Leads)
		m.step(raftcore.Input{Kind: raftcore.InProbed, Epoch: m.epoch})
	}
	if e.Synced != 0 && e.Synced == m.turn {
		m.turnSynced()
	}
	if e.StepDown != "" {
		m.x.World.Printf("* member %d steps down: %s", m.n, e.StepDown)
		if m.x.StepDowns++; !e.Lost {
			m.resign(e.Successor)
		}
	}
}

// led demands that one member leads in a term.
func (m *member) led() {
	if m.lastLeader != m.n || m.disk.Hard == nil {
		return
	}
	term := m.disk.Hard.GetTerm()
	if by, ok := m.x.ledBy[term]; ok && by != m.disk.ID {
		panic(fmt.Sprintf("members %d and %d lead in term %d", by.Number(), m.n, term))
	}
	m.x.ledBy[term] = m.disk.ID
}

func (m *member) refuse(r *raftcore.Refusal) {
	if !r.Ends {
		panic(fmt.Sprintf("member %d is refused: %s", r.To, r.Text))
	}
	o := m.x.members[r.To]
	if !m.hears(o) {
		return // that was an earlier life of it
	}
	if !o.older {
		panic(fmt.Sprintf("member %d is refused, with all that it ever had: %s", r.To, r.Text))
	}
	m.x.Refused++
	m.x.World.Printf("* member %d is refused: %s", r.To, r.Text)
	m.post(o, raftcore.Input{Kind: raftcore.InRefused, Text: r.Text})
}

// applied follows a step of a core that has reached the member's rows.
func (m *member) applied(t *turn, live bool, reads []journaldisk.Answer) {
	for _, s := range t.steps {
		for _, op := range s.Ops {
			if live {
				m.times.Note([]byte(op.Key), op.Value, m.x.now())
			}
		}
	}
	if t.by == m.r {
		m.r.answers = append(m.r.answers, reads...)
	}
}

// lead begins a core on the rows.
func (m *member) lead(epoch uint64) {
	x, w := m.x, m.x.World
	w.starts++
	x.Takeovers += min(1, len(x.ledBy)-1) // the founder's lead is none
	x.clock++
	w.Printf("* member %d leads, epoch %d", m.n, epoch)
	r := &Router{w: w, volume: m.rows, member: m, life: w.starts, ahead: m.ahead}
	r.OnReply = m.holdReply
	m.r, m.epoch, m.turn, m.began, m.asked = r, epoch, 0, x.clock, 0
	m.gate = gate{requests: map[uint64]gatedRequest{}, invalidated: map[kv.Hash]int{}}
	cfg := w.Config
	m.roomTold = m.core.Room()
	cfg.JournalRoom = m.roomTold
	cfg.Epoch, cfg.Fresh = epoch, kv.ID{0x1f, byte(w.starts)}
	w.As(r, func() {
		r.core = coord.New(cfg)
		must(m.rows.Load(r.core.Restore))
		r.effects.Reset()
		r.stepped = w.now.Mono / 1e6
		now := w.now
		if wall := m.times.Wall(r.stepped, r.stored()); wall != 0 {
			now.Wall = wall
		}
		r.core.Start(now, &r.effects)
		m.expires()
		r.noteLayout()
		r.carryOut()
	})
}

// expires demands that a takeover lets no key expire early. Only a machine that has just started asks its
// wall clock how long nobody ran.
func (m *member) expires() {
	x := m.x
	ahead := m.r.core.Vitals().Expiry - m.r.stepped
	if m.times != (rows.Times{}) && ahead > x.latest+step.TickInterval {
		panic(fmt.Sprintf("keys expire %d ms early once member %d leads", ahead-x.latest, m.n))
	}
	x.latest = max(x.latest, ahead)
}

// stop ends the core as kill -9 would.
func (m *member) stop() {
	if r := m.r; r != nil {
		m.x.World.As(r, m.x.OnCoreEnd)
		m.r, m.turn, m.gate, m.probe, m.stuck = nil, 0, gate{}, 0, false
		r.core = nil
		m.x.World.As(r, r.lose)
	}
}

// turnSynced tells the core that the step under way is on the disks.
func (m *member) turnSynced() {
	r, seq := m.r, uint64(0)
	for _, s := range m.x.turns[m.turn].steps {
		seq = max(seq, s.Seq)
	}
	m.turn, r.doubtful = 0, nil
	r.queue = append(r.queue, step.Input{Kind: step.InJournalSynced, Seq: seq})
}

// pump gives the log what the core has for its journal, and the core what came back.
func (m *member) pump() bool {
	r := m.r
	switch {
	case !m.coreRuns():
		return false
	case len(r.queue) > 0:
		q := r.queue
		r.queue = nil
		m.x.World.As(r, func() { r.Step(q...) })
	case m.turn != 0:
		return false
	case len(r.steps) > 0:
		steps := r.steps
		r.steps = nil
		if !slices.ContainsFunc(steps, func(s journaldisk.Step) bool { return len(s.Ops) > 0 }) {
			r.answers = append(r.answers, m.rows.Commit(steps)...)
			return true
		}
		// The core slews its clock towards its machine's wall clock, and the next core continues from there.
		m.x.latest = max(m.x.latest, r.core.Vitals().Expiry-r.stepped)
		m.turn, r.doubtful = uint64(len(m.x.turns)+1), steps
		m.x.turns[m.turn] = turn{r, steps}
		m.step(raftcore.Input{Kind: raftcore.InPropose, Epoch: m.epoch, N: m.turn, Step: binary.LittleEndian.AppendUint64(nil, m.turn)})
	case len(r.answers) > 0:
		a := r.answers[0]
		r.answers = r.answers[1:]
		m.x.World.As(r, func() { r.Step(step.Input{Kind: step.InJournalRow, Token: a.Token, Found: a.Found, Bytes: a.Value}) })
	default:
		return false
	}
	return true
}
