package sim

import (
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/fault"
	"github.com/distributedstorage/ds/internal/group"
	"github.com/distributedstorage/ds/internal/sim/rowdisk"
)

// Trio is a world with three routers, of which one leads. Clients ask whoever believes to lead, and each
// key must behave as one register would, whoever was asked.
//
// A broken promise is an error, or a panic.
type Trio struct {
	World *World
	Counts
	registers
	members [group.Members]*member
	apart   [group.Members][trioServers]bool  // a member and a server don't reach each other
	links   [group.Members][group.Members]int // the connections that stand; 0: none
	link    int                               // the latest
	turns   map[uint64]turn                   // by the number that stands in the log
	held    []*withheld                       // in their order
	issued  int                               // what clients were to be told so far
	ledBy   map[uint64]group.ID               // by the term
	latest  int64                             // the most that expiry time may be ahead of the steady clock
}

// Counts is what has happened in a Trio.
type Counts struct {
	Both      int // commands of which one core was asked after another one, while both ran
	Answered  int
	Takeovers int
	Wiped     int // volumes
	Refused   int // older copies of volumes
}

// trioServers is also the number of keys: each is at home on another server.
const trioServers = 3

// turn is what a core gave its journal at a time.
type turn struct {
	by    *Router
	steps []rowdisk.Step
}

// evenly is raft's chance: members wait equally long for a leader. That they differ comes from when their
// clocks tick, so a world's history follows from its seed, whatever other worlds do beside it.
type evenly struct{}

func (evenly) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = 5
	}
	return len(b), nil
}

func init() { crand.Reader = evenly{} }

// NewTrio is a world whose group is founded.
func NewTrio(seed uint64, trace bool) *Trio {
	x := &Trio{World: hasty(trioServers, 1+int(seed/2%2)), turns: map[uint64]turn{}, ledBy: map[uint64]group.ID{}}
	w := x.World
	w.Quiet = !trace
	x.Draw(seed, 9)
	w.Config.ReadOne = seed%2 == 1
	if seed/4%2 == 1 {
		w.Config.TableBudget = 300 // notes become marks
	}
	for _, s := range w.Servers {
		must(s.Start())
		x.keys = append(x.keys, w.KeyAt("k", 0, s.number))
	}
	for n := range x.members {
		m := &member{x: x, n: n, rows: rowdisk.NewModel()}
		m.disk.ID = m.newID()
		if seed/8%2 == 1 {
			m.ahead = x.rng.Int64N(2*3600_000) - 3600_000
		}
		x.members[n] = m
	}
	for _, m := range x.members {
		m.start()
	}
	x.calm()
	return x
}

// hasty is a world in which little time is a lot.
func hasty(servers, duplication int) *World {
	w := New(servers, duplication)
	w.Quiet = true
	w.Config.SweepMillis, w.Config.ForgetMillis, w.Config.HotBytes = 300, 300, 10_000
	w.Config.AwayMillis, w.Config.HeartbeatMillis, w.Config.DeadlineMillis = 200, 60, 100
	return w
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Draw has chance begin anew, so that what follows does not depend on what was drawn before.
func (x *Trio) Draw(a, b uint64) { x.rng = rand.New(rand.NewPCG(a, b)) }

// any is a member.
func (x *Trio) any() *member { return x.members[x.rng.IntN(len(x.members))] }

// Act lets one thing happen.
func (x *Trio) Act() {
	m := x.any()
	switch n := x.rng.IntN(100); {
	case m.still:
	case n < 5:
		if m.r != nil && m.r.Up() {
			m.ask(x.ask)
		}
	case n < 30:
		m.deliver()
	case n < 44:
		m.pump()
	case n < 96:
		x.serve(x.World.Servers[x.rng.IntN(len(x.World.Servers))])
	case n < 98:
		x.tick()
	default:
		m.tick()
	}
	x.release()
}

// serve lets one thing happen between a server and its router.
func (x *Trio) serve(s *Server) {
	n := x.rng.IntN(7)
	if s.link == 0 {
		if m := x.any(); n == 0 && !m.still && m.r != nil && m.r.Up() && !x.apart[m.n][s.number] {
			s.TryAgain()
			x.World.as(m.r, func() { s.Connect() })
		}
		return
	}
	i := slices.IndexFunc(x.members[:], func(m *member) bool { return m.r == s.router })
	if i < 0 || x.members[i].still || x.apart[i][s.number] {
		return
	}
	x.World.as(s.router, func() {
		switch n {
		case 0, 1, 2:
			s.leave()
			s.ReceiveSome(1 + x.rng.IntN(4))
		case 3, 4:
			s.Sync()
		default:
			s.DeliverSome(1 + x.rng.IntN(4))
		}
	})
}

// tick lets time go by.
func (x *Trio) tick() {
	var routers []*Router
	for _, m := range x.members {
		if !m.still {
			routers = append(routers, m.r)
		}
	}
	x.World.tick(routers...)
}

// calm lets everything happen that is on the way, for a second.
func (x *Trio) calm() {
	for range 1000 / group.TickMillis {
		for _, m := range x.members {
			if x.rng.IntN(8) > 0 { // else all would stand for election at the same time, again and again
				m.tick()
			}
		}
		for range group.TickMillis / step.TickInterval {
			x.tick()
			x.settle()
		}
	}
}

func (x *Trio) settle() {
	for moved := true; moved; {
		moved = false
		for _, m := range x.members {
			for m.deliver() || m.pump() {
				moved = true
			}
		}
		x.release()
		for _, s := range x.World.Servers {
			for _, m := range x.members {
				if r := m.r; r != nil && r.Up() && (s.link == 0 || s.router == r) {
					x.World.as(r, func() {
						moved = s.Connect() || moved
						moved = s.leave() || moved
						moved = s.receive() || moved
						moved = s.Sync() || moved
						moved = s.deliver() || moved
					})
				}
			}
		}
	}
}

// leader is the latest member that serves, or nil.
func (x *Trio) leader() (latest *member) {
	for _, m := range x.members {
		if m.r != nil && m.r.Up() && (latest == nil || m.epoch > latest.epoch) {
			latest = m
		}
	}
	return latest
}

// withheld is what a client is told once a beat is back. Nothing overtakes it.
type withheld struct {
	m      *member
	r      *Router
	n      int // its place in the order
	beat   uint64
	forget []int // caches are to forget these keys; else it is an answer
	c      *call
	rp     step.Reply
	body   string
}

// answer holds back what clients are told. That nothing was done needs no beat, only its place.
func (m *member) answer(r *Router) func(step.Reply, []byte) {
	return func(rp step.Reply, body []byte) {
		c := m.x.asked(&rp)
		if c == nil {
			return
		}
		h := &withheld{m: m, r: r, c: c, rp: rp, body: string(body), beat: uint64(c.began)}
		if rp.Code == step.ReplyFault && rp.Fault != fault.Unknown {
			h.beat = 0
		} else if keys := c.changes(); keys != nil {
			m.x.hold(&withheld{m: m, r: r, forget: keys})
		}
		m.x.hold(h)
	}
}

func (x *Trio) hold(h *withheld) {
	x.issued++
	h.n = x.issued
	x.held = append(x.held, h)
}

// release lets answers leave, in their order. Those of a core that has ended never do.
func (x *Trio) release() {
	waits := [group.Members]bool{}
	x.held = slices.DeleteFunc(x.held, func(h *withheld) bool {
		if h.r != h.m.r {
			return true
		}
		waits[h.m.n] = waits[h.m.n] || h.beat > h.m.beat
		if !waits[h.m.n] {
			x.leave(h)
		}
		return !waits[h.m.n]
	})
}

// leave tells clients. One keeps what it reads until it is told to forget it.
func (x *Trio) leave(h *withheld) {
	told := &h.m.forgotten
	for _, key := range h.forget {
		told[key] = h.n
	}
	if h.c == nil {
		return
	}
	if h.c.changes() == nil && told[h.c.key] > h.n {
		panic(fmt.Sprintf("a client keeps an old value of key %d", h.c.key))
	}
	x.Answered++
	if h.rp.Code == step.ReplyFault {
		h.body = h.rp.Fault.Prefix()
	}
	x.World.Printf("%s → %q", h.c, h.body)
	x.take(h.c, &h.rp, h.body)
}

// Heal lets everything come right, and gives an error if it does not.
func (x *Trio) Heal() error {
	x.Mend()
	for range 90 {
		for _, m := range x.members {
			switch {
			case m.core == nil:
				m.start()
			case m.core.Refused() != "":
				m.wipe()
			}
		}
		for _, s := range x.World.Servers {
			if s.TryAgain(); !s.Alive() {
				must(s.Start())
			}
		}
		x.calm()
		if m := x.leader(); m != nil {
			converged := false
			x.World.as(m.r, func() { converged = m.r.Convergence().Converged })
			if converged && !m.r.Moves() && x.complete() {
				return x.equal(m)
			}
		}
	}
	if m := x.leader(); m != nil {
		return fmt.Errorf("it does not converge: %+v, %s", m.r.Vitals(), x)
	}
	return fmt.Errorf("nobody leads")
}

// equal demands that all members have what the leader has.
func (x *Trio) equal(lead *member) error {
	for _, m := range x.members {
		if m.disk.At.Index != lead.disk.At.Index || !slices.Equal(m.rows.Keys(), lead.rows.Keys()) {
			return fmt.Errorf("member %d is at %v, the leader at %v", m.n, &m.disk.At, &lead.disk.At)
		}
	}
	return nil
}

// Judge reads every key of a store that has come right, and gives an error if one was no register.
func (x *Trio) Judge() error {
	lead := x.leader()
	return x.readAll(func(_ *call, in step.Input) {
		lead.ask(func(r *Router) *call {
			r.Step(in)
			return x.calls[len(x.calls)-1]
		})
		x.calm()
	})
}

// String shows how the members stand.
func (x *Trio) String() (s string) {
	for _, m := range x.members {
		if m.core == nil {
			s += fmt.Sprintf("%d is down; ", m.n)
			continue
		}
		s += fmt.Sprintf("%d follows %d, at %v, refused %q; ", m.n, m.core.Leads(), &m.disk.At, m.core.Refused())
	}
	return s
}
