package sim

import (
	"encoding/binary"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/group"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/sim/rowdisk"
)

// member is a router of a Trio, and its disk. It drives group.Member as internal/member does, and the core
// as internal/trio.
type member struct {
	x     *Trio
	n     int
	disk  group.Stored
	rows  rowdisk.Volume
	times rows.Times
	ahead int64         // milliseconds that its wall clock is
	core  *group.Member // nil: down
	post  []letter
	cut   [group.Members]bool // no connection
	deaf  [group.Members]bool // what they send comes late
	link  [group.Members]int  // the latest connection that it knows of

	ticks    int
	staged   rowdisk.Volume // the rows of the latest snapshot that came
	nextTick int64          // steady milliseconds, while its clock keeps time

	torn   bool // it is killed when it next writes to its log
	frozen bool // its clock stands, so it does not find out that nobody hears it
	still  bool // nothing happens at it
	older  bool // its volume was restored from a copy, and nobody has noticed yet

	r     *Router // nil: it does not serve
	epoch uint64
	turn  uint64 // the step of the journal that is under way; 0: none
	beat  uint64 // the latest that came back
	began int64  // the moment at which its core did
	asked int64  // and at which that was last asked
	gate  gate
}

// volume is a copy of a member's disk.
type volume struct {
	disk group.Stored
	rows rowdisk.Volume
}

// letter is on its way to a member.
type letter struct {
	in   group.Input
	link int            // of a hello: the connection
	rows rowdisk.Volume // come with it
}

func (m *member) start() {
	m.disk.Starts++
	m.disk.Random = m.x.rng.Uint64()
	disk := m.disk
	disk.Log = slices.Clone(disk.Log)
	m.core, m.times = group.New(group.Config{LogBytes: 10_000, CacheBytes: 1000, PieceBytes: 5}, disk), rows.Times{}
	m.x.World.Printf("* member %d starts", m.n)
	for _, o := range m.x.members {
		m.connect(o)
	}
}

// kill ends the member. What it has sent arrives.
func (m *member) kill() {
	m.x.World.Printf("* member %d is killed", m.n)
	m.stop()
	m.core, m.post = nil, nil
	for _, o := range m.x.members {
		o.hangUp(m)
	}
}

func (m *member) connect(o *member) {
	if o == nil || o == m || m.core == nil || o.core == nil || m.cut[o.n] {
		return
	}
	x := m.x
	x.link++
	x.links[m.n][o.n], x.links[o.n][m.n] = x.link, x.link
	m.post = append(m.post, letter{link: x.link, in: group.Input{Kind: group.InHello, From: o.n, Hello: o.core.Hello()}})
	o.post = append(o.post, letter{link: x.link, in: group.Input{Kind: group.InHello, From: m.n, Hello: m.core.Hello()}})
}

// hangUp ends a connection.
func (m *member) hangUp(o *member) {
	if m == o {
		return
	}
	m.x.links[m.n][o.n], m.x.links[o.n][m.n] = 0, 0
	m.post = append(m.post, letter{in: group.Input{Kind: group.InDown, From: o.n}})
}

// lose ends a connection, with what was on the way.
func (m *member) lose(o *member) {
	m.post = slices.DeleteFunc(m.post, func(l letter) bool { return l.in.From == o.n })
	m.hangUp(o)
}

// tick tells the member that time has gone by.
func (m *member) tick() {
	if m.frozen || m.still {
		return
	}
	if m.r != nil && m.r.core.Standing().Fenced != sessions.Unfenced { // a server knows a later leader
		m.stop()
		m.step(letter{in: group.Input{Kind: group.InYield, From: m.n}})
	}
	m.step(letter{in: group.Input{Kind: group.InTick}})
	if m.ticks++; m.core == nil || m.ticks%group.StatusTicks != 0 {
		return
	}
	for _, o := range m.x.members {
		if o != m && m.hears(o) {
			o.post = append(o.post, letter{in: group.Input{Kind: group.InStatus, From: m.n, Status: m.core.Status()}})
		}
	}
}

// deliver gives the member what has come first.
func (m *member) deliver() bool {
	i := slices.IndexFunc(m.post, func(l letter) bool { return !m.deaf[l.in.From] })
	if i < 0 || m.core == nil || m.still {
		return false
	}
	l := m.post[i]
	m.post = slices.Delete(m.post, i, i+1)
	m.step(l)
	return true
}

// step lets the member take an input, and does what it wants.
func (m *member) step(l letter) {
	if l.link != 0 {
		m.link[l.in.From] = l.link
	}
	if l.in.Message.GetType() == pb.MsgSnap {
		m.staged, l.in.N = l.rows, 1
	}
	for inputs := []group.Input{l.in}; m.core != nil && len(inputs) > 0; {
		var e group.Effects
		m.core.Step(inputs, &e)
		inputs = m.carryOut(&e)
	}
}

// carryOut carries out the effects, and returns the inputs that follow at once.
func (m *member) carryOut(e *group.Effects) (next []group.Input) {
	if e.Lost {
		m.stop()
	}
	m.send(e.Messages)
	for _, r := range e.Refusals {
		m.refuse(&r)
	}
	if e.Leads != 0 {
		m.stop()
		m.lead(e.Leads)
	}
	if e.Synced != 0 && e.Synced == m.turn {
		m.synced()
	}
	m.beat = max(m.beat, e.Beat)
	if e.Write == nil {
		return nil
	}
	return m.write(e.Write)
}

// write performs a job of the disk, and returns the inputs that report its end.
func (m *member) write(w *group.Write) (next []group.Input) {
	if m.torn && (len(w.Save.Entries) > 0 || w.Save.Hard != nil) {
		m.torn = false
		m.kill()
		return nil
	}
	if w.Install != nil {
		m.rows, m.disk.At = m.staged.Snapshot(), w.Install.At
		for _, key := range [][]byte{rows.MetaKey, rows.MarkKey} {
			if value, found := m.rows.Row(string(key)); found {
				m.times.Note(key, value, m.x.World.now.Mono/1e6)
			}
		}
	}
	m.save(&w.Save)
	m.led()
	for _, a := range w.Applied {
		m.apply(&a)
	}
	m.send(w.Snapshots)
	for _, msg := range w.Snapshots {
		next = append(next, group.Input{Kind: group.InSnapshotDone, From: group.ID(msg.GetTo()).Number()})
	}
	return append(next, group.Input{Kind: group.InWritten})
}

// led demands that one member leads in a term.
func (m *member) led() {
	if m.core.Leads() != m.n || m.disk.Hard == nil {
		return
	}
	term := m.disk.Hard.GetTerm()
	if by, ok := m.x.ledBy[term]; ok && by != m.disk.ID {
		panic(fmt.Sprintf("members %d and %d lead in term %d", by.Number(), m.n, term))
	}
	m.x.ledBy[term] = m.disk.ID
}

func (m *member) refuse(r *group.Refusal) {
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
	o.post = append(o.post, letter{in: group.Input{Kind: group.InRefused, From: m.n, Text: r.Text}})
}

// hears reports whether the latest connection of two members is the one that this one knows of.
func (m *member) hears(o *member) bool {
	link := m.x.links[m.n][o.n]
	return link != 0 && link == m.link[o.n]
}

// apply takes a step of a core.
func (m *member) apply(a *group.Applied) {
	if m.disk.At = a.At; a.Step == nil {
		return
	}
	t, ok := m.x.turns[binary.LittleEndian.Uint64(a.Step)]
	if !ok {
		panic(fmt.Sprintf("member %d applies what no core has made", m.n))
	}
	for _, s := range t.steps {
		for _, op := range s.Ops {
			if a.Live {
				m.times.Note([]byte(op.Key), op.Value, m.x.World.now.Mono/1e6)
			}
		}
	}
	if reads := m.rows.Commit(t.steps); t.by == m.r {
		m.r.answers = append(m.r.answers, reads...)
	}
}

func (m *member) send(messages []*pb.Message) {
	for _, msg := range messages {
		o := m.x.members[group.ID(msg.GetTo()).Number()]
		l := letter{in: group.Input{Kind: group.InMessage, From: m.n, Message: msg}}
		if msg.GetType() == pb.MsgSnap {
			l.rows = m.rows.Snapshot()
		}
		if m.hears(o) && m.loadEntries(msg) {
			o.post = append(o.post, l)
		}
	}
}

// loadEntries replaces the stubs of a message, and reports whether the log still has their entries.
func (m *member) loadEntries(msg *pb.Message) bool {
	for i, entry := range msg.GetEntries() {
		if !group.IsStub(entry) {
			continue
		}
		at := int(entry.GetIndex()) - int(m.disk.Log[0].GetIndex())
		if at < 1 {
			return false
		}
		msg.Entries[i] = m.disk.Log[at]
	}
	return true
}

func (m *member) save(s *group.Save) {
	if s.Hard != nil {
		m.disk.Hard = s.Hard
	}
	if len(s.Entries) > 0 {
		from := s.Entries[0].GetIndex()
		at, _ := slices.BinarySearchFunc(m.disk.Log, from, func(e *pb.Entry, i uint64) int { return int(e.GetIndex()) - int(i) })
		m.disk.Log = append(slices.Clone(m.disk.Log[:at]), s.Entries...)
	}
	for len(m.disk.Log) > 0 && m.disk.Log[0].GetIndex() < s.Cut {
		m.disk.Log = m.disk.Log[1:]
	}
	m.disk.Seen = s.Seen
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
		m.r, m.turn, m.gate = nil, 0, gate{}
		r.core = nil
		m.x.World.As(r, r.lose)
	}
}

// synced tells the core that the step under way is on the disks.
func (m *member) synced() {
	r, seq := m.r, uint64(0)
	for _, s := range m.x.turns[m.turn].steps {
		seq = max(seq, s.Seq)
	}
	m.turn, r.doubtful = 0, nil
	m.x.World.As(r, func() { r.Step(step.Input{Kind: step.InJournalSynced, Seq: seq}) })
}

// pump gives the log what the core has for its journal, and the core what came back.
func (m *member) pump() bool {
	r := m.r
	switch {
	case r == nil || m.turn != 0 || m.still:
		return false
	case len(r.queue) > 0:
		q := r.queue
		r.queue = nil
		m.x.World.As(r, func() { r.Step(q...) })
	case len(r.steps) > 0:
		steps := r.steps
		r.steps = nil
		if !slices.ContainsFunc(steps, func(s rowdisk.Step) bool { return len(s.Ops) > 0 }) {
			r.answers = append(r.answers, m.rows.Commit(steps)...)
			return true
		}
		m.turn, r.doubtful = uint64(len(m.x.turns)+1), steps
		m.x.turns[m.turn] = turn{r, steps}
		m.step(letter{in: group.Input{Kind: group.InPropose, Epoch: m.epoch, N: m.turn, Step: binary.LittleEndian.AppendUint64(nil, m.turn)}})
	case len(r.answers) > 0:
		a := r.answers[0]
		r.answers = r.answers[1:]
		m.x.World.As(r, func() { r.Step(step.Input{Kind: step.InJournalRow, Token: a.Token, Found: a.Found, Bytes: a.Value}) })
	default:
		return false
	}
	return true
}
