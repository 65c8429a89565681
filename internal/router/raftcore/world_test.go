package raftcore

import (
	crand "crypto/rand"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// volume is a member's disk in the test harness, world. Every write is durable at once.
type volume struct {
	Stored
	rows []string // the applied steps, in order
}

func (v *volume) clone() *volume {
	c := *v
	c.rows, c.Log = slices.Clone(v.rows), slices.Clone(v.Log)
	c.Hard = &pb.HardState{}
	if v.Hard != nil {
		c.Hard = proto.Clone(v.Hard).(*pb.HardState)
	}
	return &c
}

// save applies a Write.Save.
func (v *volume) save(s *Save) {
	if s.Hard != nil {
		v.Hard = s.Hard
	}
	if len(s.Entries) > 0 {
		from := s.Entries[0].GetIndex()
		v.Log = slices.DeleteFunc(slices.Clone(v.Log), func(e *pb.Entry) bool { return e.GetIndex() >= from })
		v.Log = append(v.Log, s.Entries...)
	}
	v.Log = slices.DeleteFunc(slices.Clone(v.Log), func(e *pb.Entry) bool { return e.GetIndex() < s.Cut })
	v.Seen = s.Seen
}

// envelope is a message in flight, with the rows if it is a snapshot.
type envelope struct {
	from int
	msg  *pb.Message
	rows []string
	in   *Input
}

// world is a raft group whose network and disks are controlled by the test.
type world struct {
	t           testing.TB
	cfg         Config
	rng         *rand.Rand
	disks       [Members]*volume
	members     [Members]*Member // nil: down
	inbox       [Members][]envelope
	partitioned [Members][Members]bool // messages from the first member to the second are lost
	cores       [Members]uint64        // epoch of each member's running core; 0: none
	synced      [Members]uint64
	readIndexes [Members]uint64
	n           uint64
	refusals    string
	staged      [][]string // rows of the snapshots that have arrived
	sent        int        // number of snapshots sent
	messages    int        // number of messages sent

	writes       [Members]*Write // in flight
	hung         [Members]bool   // writes do not complete
	syncMicros   [Members]uint64
	stored       uint64 // see Input.Stored
	syncs        [Members]int
	slowData     [Members]bool // appends and snapshots for a member wait in data
	data         [Members][]envelope
	unresponsive [Members]bool // its core answers no probe
	paused       [Members]bool // it gets no ticks, and its messages wait
}

func newWorld(t testing.TB) *world {
	crand.Reader = io.Reader(rand.NewChaCha8([32]byte{1})) // raft draws its election timeouts from it
	w := &world{t: t, cfg: Config{LogBytes: 1 << 20, CacheBytes: 1}, rng: rand.New(rand.NewPCG(1, 1))}
	for n := range w.disks {
		w.wipe(n)
	}
	return w
}

// wipe replaces a member's volume with an empty one.
func (w *world) wipe(n int) {
	w.disks[n] = &volume{Stored: Stored{Incarnation: Incarnation{ID: NewID(w.rng.Uint64(), n)}}}
}

func (w *world) restartEmpty(n int) {
	w.kill(n)
	w.wipe(n)
	w.start(n)
}

func (w *world) start(numbers ...int) {
	for _, n := range numbers {
		v := w.disks[n]
		v.Starts++
		v.Random = w.rng.Uint64()
		w.members[n] = New(w.cfg, v.clone().Stored)
		for o := range w.members {
			w.connect(n, o)
		}
	}
}

// connect exchanges Hellos between two members, if both are up and not partitioned.
func (w *world) connect(n, o int) {
	if n == o || w.members[n] == nil || w.members[o] == nil || w.partitioned[n][o] {
		return
	}
	w.inbox[o] = append(w.inbox[o], envelope{from: n, in: &Input{Kind: InHello, From: n, Hello: w.members[n].Hello()}})
	w.inbox[n] = append(w.inbox[n], envelope{from: o, in: &Input{Kind: InHello, From: o, Hello: w.members[o].Hello()}})
}

// disconnect ends the connection between two members. Messages in flight are lost.
func (w *world) disconnect(n, o int) {
	for _, x := range [][2]int{{n, o}, {o, n}} {
		at, from := x[0], x[1]
		w.inbox[at] = slices.DeleteFunc(w.inbox[at], func(l envelope) bool { return l.from == from })
		w.inbox[at] = append(w.inbox[at], envelope{from: from, in: &Input{Kind: InDown, From: from}})
	}
}

func (w *world) kill(n int) {
	w.members[n], w.cores[n] = nil, 0
	for o := range w.members {
		if o != n {
			w.disconnect(n, o)
		}
	}
	w.inbox[n] = nil
}

// isolate partitions a member from the others, or heals that partition.
func (w *world) isolate(n int, off bool) {
	for o := range w.members {
		if o == n {
			continue
		}
		w.partitioned[n][o], w.partitioned[o][n] = off, off
		if off {
			w.disconnect(n, o)
		} else {
			w.connect(n, o)
		}
	}
}

// step gives a member inputs, and carries out its effects.
func (w *world) step(n int, inputs ...Input) {
	m := w.members[n]
	if m == nil {
		return
	}
	var e Effects
	m.Step(inputs, &e)
	if e.Lost {
		w.cores[n] = 0
	}
	w.send(n, e.Messages)
	for _, r := range e.Refusals {
		w.refusals += r.Text + "; "
		if r.Permanent {
			w.inbox[r.To] = append(w.inbox[r.To], envelope{from: n, in: &Input{Kind: InRefused, From: n, Text: r.Text}})
		}
	}
	if e.Leads != 0 {
		w.cores[n] = e.Leads
	}
	w.synced[n], w.readIndexes[n] = max(w.synced[n], e.Synced), max(w.readIndexes[n], e.ReadIndexConfirmed)
	if e.Write != nil {
		if w.writes[n] = e.Write; !w.hung[n] {
			w.finishWrite(n)
		}
	}
	if e.StepDown != "" && !e.Lost {
		w.cores[n] = 0
		w.step(n, Input{Kind: InTransferLeadership, From: e.Successor})
	}
}

// finishWrite performs the write that a member waits for.
func (w *world) finishWrite(n int) {
	v, job := w.disks[n], w.writes[n]
	w.writes[n] = nil
	if job.Install != nil {
		v.At, v.rows = job.Install.At, slices.Clone(w.staged[job.Install.Staged-1])
	}
	hard := job.Save.Hard
	votes := hard != nil && (hard.GetTerm() != v.Hard.GetTerm() || hard.GetVote() != v.Hard.GetVote())
	if !job.Save.Sync && (votes || len(job.Save.Entries) > 0) {
		w.t.Errorf("member %d writes entries, a term or a vote without a sync", n)
	}
	v.save(&job.Save)
	if job.Save.Sync {
		w.syncs[n]++
	}
	for _, a := range job.Applied {
		if a.Step != nil {
			v.rows = append(v.rows, string(a.Step.Join(0)))
		}
		v.At = a.At
	}
	w.send(n, job.Snapshots)
	w.step(n, Input{Kind: InWritten, N: w.syncMicros[n], Stored: w.stored})
}

func (w *world) send(n int, messages []*pb.Message) {
	w.messages += len(messages)
	for _, msg := range messages {
		to := ID(msg.GetTo()).Number()
		l := envelope{from: n, msg: msg}
		if msg.GetType() == pb.MsgSnap {
			l.rows = slices.Clone(w.disks[n].rows)
			w.sent++
		}
		for i, entry := range msg.GetEntries() {
			if log := w.disks[n].Log; IsStub(entry) {
				msg.Entries[i] = log[entry.GetIndex()-log[0].GetIndex()]
			}
		}
		switch bulk := msg.GetType() == pb.MsgApp || msg.GetType() == pb.MsgSnap; {
		case w.members[to] == nil || w.partitioned[n][to]:
		case bulk && w.slowData[to]:
			w.data[to] = append(w.data[to], l)
		default:
			w.inbox[to] = append(w.inbox[to], l)
		}
	}
}

// releaseData delivers the appends and snapshots that slowData has held back.
func (w *world) releaseData(n int) {
	w.inbox[n], w.data[n], w.slowData[n] = append(w.inbox[n], w.data[n]...), nil, false
	w.settle()
}

// settle delivers messages until none is in flight.
func (w *world) settle() {
	for moved := true; moved; {
		moved = false
		for n := range w.members {
			moved = w.deliver(n) || moved
		}
	}
}

// deliver delivers a member's pending messages, and reports whether there were any.
func (w *world) deliver(n int) bool {
	if w.paused[n] {
		return false
	}
	envelopes := w.inbox[n]
	w.inbox[n] = nil
	for _, l := range envelopes {
		in := Input{Kind: InMessage, From: l.from, Message: l.msg}
		if l.in != nil {
			in = *l.in
		}
		if l.msg.GetType() == pb.MsgSnap {
			w.staged = append(w.staged, l.rows)
			in.N = uint64(len(w.staged))
			w.step(l.from, Input{Kind: InSnapshotDone, From: n})
		}
		w.step(n, in)
	}
	return len(envelopes) > 0
}

// advance runs the given number of ticks.
func (w *world) advance(ticks int) {
	for range ticks {
		for n := range w.members {
			if !w.paused[n] {
				w.step(n, Input{Kind: InTick})
				w.report(n)
			}
		}
		w.settle()
	}
}

// report sends a member's status to the others, and has its core answer a probe.
func (w *world) report(n int) {
	m := w.members[n]
	for o := range w.members {
		if m != nil && o != n && w.members[o] != nil && !w.partitioned[n][o] {
			w.inbox[o] = append(w.inbox[o], envelope{from: n, in: &Input{Kind: InStatus, From: n, Status: m.Status()}})
		}
	}
	if w.cores[n] != 0 && !w.unresponsive[n] {
		w.step(n, Input{Kind: InProbed, Epoch: w.cores[n]})
	}
}

// leader waits up to 5 s of simulated time for a serving leader, and returns its number.
func (w *world) leader() int {
	w.t.Helper()
	for range 50 {
		if n := w.serving(); n >= 0 {
			return n
		}
		w.advance(1)
	}
	w.t.Fatalf("no leader: %s", w.state())
	return -1
}

func (w *world) serving() int {
	latest := -1
	for n, epoch := range w.cores {
		if epoch != 0 && (latest < 0 || epoch > w.cores[latest]) {
			latest = n
		}
	}
	return latest
}

func (w *world) state() string {
	var b strings.Builder
	for n, m := range w.members {
		if m == nil {
			fmt.Fprintf(&b, "%d down; ", n)
			continue
		}
		fmt.Fprintf(&b, "%d: leader %d, at %d of term %d, %v, refused %q; ", n, m.Leader(), m.at.Index, m.at.Term, m.at.Conf, m.Refused())
	}
	return b.String()
}

// write proposes a step, and reports whether it was committed.
func (w *world) write(n int, step string) bool {
	w.n++
	w.step(n, Input{Kind: InPropose, Epoch: w.cores[n], Step: SplitStep([]byte(step), MaxChunkBytes), N: w.n})
	w.settle()
	return w.synced[n] == w.n
}

// readIndex runs a ReadIndex round, and reports whether a quorum confirmed the member's leadership.
func (w *world) readIndex(n int) bool {
	w.n++
	w.step(n, Input{Kind: InReadIndex, Epoch: w.cores[n], N: w.n})
	w.settle()
	return w.readIndexes[n] == w.n
}

// wantRows requires that the members have exactly these rows.
func (w *world) wantRows(rows string, numbers ...int) {
	w.t.Helper()
	w.advance(2) // followers learn the commit index
	for _, n := range numbers {
		if got := strings.Join(w.disks[n].rows, " "); got != rows {
			w.t.Errorf("member %d has %q, want %q", n, got, rows)
		}
	}
}
