package sim

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

const (
	// silenceTicks is after how long a member closes a connection on which nothing arrives.
	silenceTicks = 30
	// entryBytes and snapshotBytes are the sizes on the wire. A snapshot is much larger than the log.
	entryBytes, snapshotBytes = 260, 100_000
)

// letter is an input on its way to a member.
type letter struct {
	in   raftcore.Input
	link int                // the connection that carries it
	due  int64              // steady milliseconds
	rows journaldisk.Volume // of a snapshot
}

// inbox holds the letters from one member. Appends and snapshots travel on the data connection, and the
// control connection overtakes them.
type inbox struct {
	control, data []letter
	busyUntil     int64 // steady milliseconds until which the data connection is transmitting
	hello         int   // the connection of the latest hello that was delivered
	silent        int   // ticks since a letter was delivered
}

// linkFaults are the current faults of a member's network interface, in both directions.
type linkFaults struct {
	delayMillis   int64
	bytesPerMilli int64 // of the data connection; 0: unlimited
}

// transfer is a snapshot that a member is sending.
type transfer struct {
	link         int   // 0: there is none
	began, ended int64 // steady milliseconds
	reported     int64 // bytes
}

// connect opens a session between two members that have none, if both can answer.
func (m *member) connect(o *member) {
	x := m.x
	answers := func(a, b *member) bool { return a.core != nil && !a.still && !a.cut[b.n] && !a.deaf[b.n] }
	if o == m || x.links[m.n][o.n] != 0 || !answers(m, o) || !answers(o, m) {
		return
	}
	x.link++
	x.links[m.n][o.n], x.links[o.n][m.n] = x.link, x.link
	for _, pair := range [][2]*member{{m, o}, {o, m}} {
		from, to := pair[0], pair[1]
		to.inbox[from.n].silent, to.inbox[from.n].busyUntil = 0, 0
		from.post(to, raftcore.Input{Kind: raftcore.InHello, Hello: from.core.Hello()})
		from.post(to, raftcore.Input{Kind: raftcore.InStatus, Status: from.core.Status()})
	}
}

// hangUp tells the member that its session with another one has ended. Letters on their way still arrive.
func (m *member) hangUp(o *member) {
	if m != o {
		m.x.links[m.n][o.n], m.x.links[o.n][m.n] = 0, 0
		o.post(m, raftcore.Input{Kind: raftcore.InDown})
	}
}

// disconnect ends a session at both ends, and drops the letters on their way.
func (m *member) disconnect(o *member) {
	m.inbox[o.n], o.inbox[m.n] = inbox{}, inbox{}
	m.hangUp(o)
	o.hangUp(m)
}

// clearBacklog lets all letters from another member arrive now.
func (m *member) clearBacklog(from *member) {
	box := &m.inbox[from.n]
	for _, queue := range [][]letter{box.control, box.data} {
		for i := range queue {
			queue[i].due = 0
		}
	}
	m.deaf[from.n], box.busyUntil = false, 0
	from.sending[m.n].began, from.sending[m.n].ended = 0, 0
}

// hears reports whether the latest connection of two members is the one that this one knows of.
func (m *member) hears(o *member) bool {
	link := m.x.links[m.n][o.n]
	return link != 0 && link == m.link[o.n]
}

// post queues an input on the control connection to another member.
func (m *member) post(to *member, in raftcore.Input) {
	in.From = m.n
	box, due := &to.inbox[m.n], m.x.now()+m.network.delayMillis+to.network.delayMillis
	box.control = append(box.control, letter{in: in, link: m.x.links[m.n][to.n], due: due})
}

// postData queues a message on the data connection, and returns the time span of its transmission.
func (m *member) postData(to *member, msg *pb.Message, bytes int64, rows journaldisk.Volume) (began, ended int64) {
	box := &to.inbox[m.n]
	began = max(m.x.now(), box.busyUntil)
	ended = began
	for _, rate := range []int64{m.network.bytesPerMilli, to.network.bytesPerMilli} {
		if rate > 0 {
			ended = max(ended, began+bytes/rate)
		}
	}
	box.busyUntil = ended
	box.data = append(box.data, letter{
		in: raftcore.Input{Kind: raftcore.InMessage, From: m.n, Message: msg}, link: m.link[to.n], rows: rows,
		due: ended + m.network.delayMillis + to.network.delayMillis,
	})
	return began, ended
}

func (m *member) send(messages []*pb.Message) {
	for _, msg := range messages {
		switch to := m.x.members[raftcore.ID(msg.GetTo()).Number()]; {
		case !m.hears(to):
		case msg.GetType() != pb.MsgApp:
			m.post(to, raftcore.Input{Kind: raftcore.InMessage, Message: msg})
		case m.loadEntries(msg):
			m.postData(to, msg, int64(len(msg.GetEntries()))*entryBytes, nil)
		}
	}
}

func (m *member) sendSnapshot(to *member, msg *pb.Message) {
	if m.hears(to) {
		m.x.World.Printf("* member %d sends a snapshot to member %d", m.n, to.n)
		began, ended := m.postData(to, msg, snapshotBytes, m.rows.Snapshot())
		m.sending[to.n] = transfer{link: m.link[to.n], began: began, ended: ended}
		m.x.Snapshots++
	}
}

// reportTransfer tells the state machine how far the snapshot for another member has got.
func (m *member) reportTransfer(o *member) {
	t, now := m.sending[o.n], m.x.now()
	if t.link == 0 || now < t.began {
		return
	}
	if m.sending[o.n] = (transfer{}); t.link != m.link[o.n] {
		return
	}
	sent := int64(snapshotBytes)
	if now < t.ended {
		sent = sent * (now - t.began) / (t.ended - t.began)
		m.sending[o.n] = transfer{t.link, t.began, t.ended, sent}
	}
	m.step(raftcore.Input{Kind: raftcore.InSnapshotSent, From: o.n, N: uint64(sent - t.reported)})
	if now >= t.ended {
		m.step(raftcore.Input{Kind: raftcore.InSnapshotDone, From: o.n})
	}
}

// cancelTransfers ends the sessions that carry a snapshot. Call it when the leader changes.
func (m *member) cancelTransfers() {
	for n, o := range m.x.members {
		if m.sending[n].link == m.link[n] && m.hears(o) {
			m.disconnect(o)
		}
		m.sending[n] = transfer{}
	}
}

// tickSession does the periodic work for the session with another member.
func (m *member) tickSession(o *member) {
	if m.connect(o); m.x.links[m.n][o.n] == 0 && m.link[o.n] == 0 {
		return
	}
	if m.inbox[o.n].silent++; m.inbox[o.n].silent > silenceTicks {
		m.x.World.Printf("* member %d hears nothing from member %d", m.n, o.n)
		m.disconnect(o)
		m.inbox[o.n].control[0].due = 0 // a timeout needs no network
		m.deliverControl(o.n)
		return
	}
	if m.ticks%raftcore.StatusTicks == 0 && m.x.links[m.n][o.n] != 0 {
		m.post(o, raftcore.Input{Kind: raftcore.InStatus, Status: m.core.Status()})
	}
	m.reportTransfer(o)
}

// deliver gives the member one letter that has arrived, or the end of a write, and reports whether there
// was any. The sources take turns from a random one on.
func (m *member) deliver() bool {
	if m.core == nil || m.still {
		return false
	}
	const sources = 2*raftcore.Members + 1
	for i, first := 0, m.x.rng.IntN(sources); i < sources; i++ {
		switch source := (first + i) % sources; {
		case source == sources-1:
			if m.finishWrite() {
				return true
			}
		case m.deaf[source/2]:
		case source%2 == 0 && m.deliverControl(source/2), source%2 == 1 && m.deliverData(source/2):
			return true
		}
	}
	return false
}

func (m *member) deliverControl(from int) bool {
	box := &m.inbox[from]
	if len(box.control) == 0 || box.control[0].due > m.x.now() {
		return false
	}
	l := box.control[0]
	box.control, box.silent = slices.Delete(box.control, 0, 1), 0
	switch l.in.Kind {
	case raftcore.InHello:
		m.link[from], box.hello = l.link, l.link
	case raftcore.InDown:
		m.link[from] = 0
	}
	m.step(l.in)
	return true
}

// deliverData holds a letter until its session has begun, and drops it if that has ended.
func (m *member) deliverData(from int) bool {
	box := &m.inbox[from]
	if len(box.data) == 0 {
		return false
	}
	l := box.data[0]
	current := l.link == m.link[from]
	if l.link > box.hello || current && (l.due > m.x.now() || l.rows != nil && m.faults.hung) {
		return false
	}
	if box.data = slices.Delete(box.data, 0, 1); !current {
		return true
	}
	if l.rows != nil {
		m.stagings++
		l.in.N, m.staged[m.stagings] = m.stagings, l.rows
	}
	m.step(l.in)
	return true
}
