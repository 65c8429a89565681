package member

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/group"
	"github.com/distributedstorage/ds/internal/journal"
)

// Config is what a member is told once.
type Config struct {
	Number    int                   // which of Addresses is its own
	Addresses [group.Members]string // host:port
	Listener  net.Listener          // at its own address
	Secret    []byte                // that all members know
	Encrypt   bool                  // the connections that this one makes
	Journal   *journal.Journal      // opened, and not started
	LogBytes  int                   // see group.Config
	Log       *zap.Logger
	Core      Core
}

// Core is who is told what becomes of the lead. The calls come one at a time, and hold the member up.
type Core interface {
	// Lead begins a core on the journal's rows.
	Lead(epoch uint64)
	// Lose ends it at once, with all connections of clients.
	Lose()
	// Synced says that the steps up to this one are on the disks of two members.
	Synced(step uint64)
	// Confirmed says that the member has led after this beat was asked for.
	Confirmed(beat uint64)
	// Follow says who leads: the number of a member, or -1. It comes when that changes.
	Follow(leader int)
	// Refused says why the volume can't take part in the group.
	Refused(why string)
	// Fail says that the volume has failed. The member is silent from then on.
	Fail(error)

	// Any goroutine makes these calls.

	// Serves reports whether this member takes clients.
	Serves() bool
	// Take is given a client's connection, which another member passes on.
	Take(conn net.Conn, port Port)
	// State is what the others are told about this member, several times a second.
	State() State
	// Heard says what another member has told.
	Heard(from int, state State)
}

// State is how a member is.
type State struct {
	Seeking uint64 // servers that look for a router here, one bit each
	Open    bool   // it was started without a password or users
	Trouble string // why clients of the store get errors
}

// Member is a router's part in a group, which runs until TurnOff.
type Member struct {
	cfg   Config
	core  *group.Member                                 // of run
	peers [group.Members]*peer                          // of run: those that are connected
	says  atomic.Pointer[group.Hello]                   // at the beginning of a connection
	known atomic.Pointer[[group.Members]group.Progress] // as of the latest tick
	left  atomic.Int64                                  // as of the latest tick: see Left
	lead  int                                           // of run: what the core was told last
	ended bool                                          // likewise: this volume was refused

	stop  chan struct{}
	wake  chan struct{}
	tasks sync.WaitGroup

	mu struct {
		sync.Mutex
		queue  []event
		conns  map[net.Conn]bool
		silent bool // there are to be no more
	}
}

// event is an input, and the connection that it came from, if any.
type event struct {
	group.Input
	peer *peer
}

// Start begins to take part.
func Start(cfg Config, random uint64) (*Member, error) {
	stored, err := cfg.Journal.Join(cfg.Number, random)
	if err != nil {
		return nil, err
	}
	m := &Member{cfg: cfg, core: group.New(group.Config{LogBytes: cfg.LogBytes}, stored), lead: -1, stop: make(chan struct{}), wake: make(chan struct{}, 1)}
	m.mu.conns = map[net.Conn]bool{}
	m.say()
	m.known.Store(new([group.Members]group.Progress))
	m.left.Store(-1)
	m.tasks.Go(m.run)
	m.tasks.Go(m.accept)
	for n := range cfg.Number { // the others dial this one
		m.tasks.Go(func() { m.dial(n) })
	}
	return m, nil
}

// TurnOff ends it, as the loss of its process would.
func (m *Member) TurnOff() {
	close(m.stop)
	m.hangUp()
	m.tasks.Wait()
}

// hangUp ends all connections, and takes no more.
func (m *Member) hangUp() {
	m.cfg.Listener.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.silent = true
	for conn := range m.mu.conns {
		conn.Close()
	}
}

// Propose gives the log a step of the core with this epoch: a batch of the journal's rows.
func (m *Member) Propose(epoch, n uint64, step []byte) {
	m.post(event{Input: group.Input{Kind: group.InPropose, Epoch: epoch, N: n, Step: step}})
}

// Ask asks whether the member still leads.
func (m *Member) Ask(epoch, n uint64) {
	m.post(event{Input: group.Input{Kind: group.InAsk, Epoch: epoch, N: n}})
}

// Yield gives up the lead, to a certain member or, if that is this one, to any. The core has ended.
func (m *Member) Yield(to int) { m.post(event{Input: group.Input{Kind: group.InYield, From: to}}) }

// Left is the number of the only member that still has its volume; -1: there are more, or it is not known.
func (m *Member) Left() int { return int(m.left.Load()) }

// Progress is how far each member was a moment ago, if this one leads.
func (m *Member) Progress() [group.Members]group.Progress { return *m.known.Load() }

func (m *Member) post(e event) {
	m.mu.Lock()
	m.mu.queue = append(m.mu.queue, e)
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *Member) take() (list []event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list, m.mu.queue = m.mu.queue, nil
	return list
}

// run steps the member until the end. What comes while the disk works is the next step.
func (m *Member) run() {
	tick := time.NewTicker(group.TickMillis * time.Millisecond)
	defer tick.Stop()
	for {
		var inputs []group.Input
		select {
		case <-m.stop:
			return
		case <-tick.C:
			inputs = append(inputs, group.Input{Kind: group.InTick})
			m.look()
		case <-m.wake:
		}
		if err := m.handle(inputs, m.take()); err != nil {
			m.cfg.Core.Fail(err)
			m.hangUp() // so that the others need not find out
			return
		}
	}
}

// look notes how the others are.
func (m *Member) look() {
	m.known.Store(new(m.core.Progress()))
	m.left.Store(int64(m.core.Left()))
}

// handle steps all that has come together, but rows of others by themselves.
func (m *Member) handle(inputs []group.Input, events []event) error {
	for _, e := range events {
		if !m.current(&e) {
			continue
		}
		if e.Message.GetType() == pb.MsgSnap {
			if err := m.step(inputs, 0); err != nil {
				return err
			}
			if err := m.step([]group.Input{e.Input}, e.From); err != nil {
				return err
			}
			inputs = nil
			continue
		}
		inputs = append(inputs, e.Input)
	}
	return m.step(inputs, 0)
}

// current keeps who is connected, and reports whether the event is still of interest.
func (m *Member) current(e *event) bool {
	if e.peer == nil {
		return true
	}
	here := &m.peers[e.From]
	switch {
	case e.Kind == group.InHello:
		if *here != nil {
			(*here).conn.Close() // it has begun anew
		}
		*here = e.peer
	case *here != e.peer:
		return false
	case e.Kind == group.InDown:
		*here = nil
	}
	return true
}

// step carries out what the member wants, in the order of group.Effects.
func (m *Member) step(inputs []group.Input, from int) error {
	for again := true; again; inputs = nil {
		var e group.Effects
		again = m.core.Step(inputs, &e)
		if e.Lost {
			m.cfg.Core.Lose()
		}
		if err := m.send(e.Sooner); err != nil {
			return err
		}
		if e.Taken != nil {
			if err := m.cfg.Journal.Replace(from); err != nil {
				return err
			}
		}
		if err := m.cfg.Journal.Save(&e.Save); err != nil {
			return err
		}
		m.say()
		if err := m.send(e.Messages); err != nil {
			return err
		}
		for _, r := range e.Refusals {
			m.refuse(&r)
		}
		if err := m.cfg.Journal.Apply(e.Applied); err != nil {
			return err
		}
		m.tell(&e)
	}
	return nil
}

func (m *Member) tell(e *group.Effects) {
	if lead := m.core.Leads(); lead != m.lead {
		m.lead = lead
		m.cfg.Core.Follow(lead)
	}
	if why := m.core.Refused(); why != "" && !m.ended {
		m.ended = true
		m.cfg.Core.Refused(why)
	}
	if e.Leads != 0 {
		m.look() // whoever asks the new leader is told what is so
		m.cfg.Core.Lead(e.Leads)
	}
	if e.Synced != 0 {
		m.cfg.Core.Synced(e.Synced)
	}
	if e.Beat != 0 {
		m.cfg.Core.Confirmed(e.Beat)
	}
}

func (m *Member) say() {
	h := m.core.Hello()
	m.says.Store(&h)
}

func (m *Member) refuse(r *group.Refusal) {
	m.cfg.Log.Error("a router can't take part in the group", zap.Int("router", r.To), zap.String("why", r.Text))
	if p := m.peers[r.To]; p != nil && r.Ends {
		p.send(frame{refusal, []byte(r.Text)})
	}
}
