package sim

import (
	"math"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// Server drives a replica as internal/server does, over a volume of internal/test/sim/serverdisk.
type Server struct {
	w       *World
	number  placement.Server
	volume  serverdisk.Volume
	store   serverdisk.Store // nil = down
	opened  int64            // nanoseconds, when it was
	replica *replica.Replica
	session *replica.Session
	link    step.LinkID // 0 = not connected
	router  *Router     // at the other end of it
	orphan  bool        // the router's end of the link is gone
	welcome bool        // the hello was answered
	stands  bool        // the session did
	heard   int64       // steady milliseconds when something last arrived
	refused string
	leaves  bool  // it is being stopped, and waits for the router to hang up
	left    int64 // steady milliseconds when it said so
	dials   struct {
		at    int64 // the moment of the latest, and how many there were at it
		count int
	}
	durable replica.LSN
	synced  int64 // steady milliseconds of the latest sync of an interval
	wiped   byte
	zone    string // at its next start

	// HoldIn keeps frames of the router from arriving, HoldOut those of the server, HoldSync its
	// disk from becoming durable. Unplugged keeps it from dialling, Paused from doing anything.
	// HoldLarge keeps frames that travel in chunks from leaving either side, while others pass
	// them.
	HoldIn, HoldOut, HoldSync, HoldLarge, Unplugged, Paused bool
	// Disk is what is wrong with its disk. An error ends the server, as it does the program.
	Disk serverdisk.Faults

	in, out pipe
	late    []late  // requests that wait for values from the disk
	held    []large // frames that HoldLarge keeps from leaving the router
	heldOut []large // and the server
	answers replica.Answers
	inputs  []step.Input
	buf     []byte
}

func newServer(w *World, n placement.Server) *Server {
	return &Server{w: w, number: n, volume: serverdisk.NewModel(kv.ID{0x50, byte(n)})}
}

// Start boots the server on its volume.
func (s *Server) Start() error {
	st, err := s.volume.Open(&s.Disk)
	if err != nil {
		return err
	}
	s.store, s.opened, s.durable = forgetful{st, s}, s.w.now.Mono, st.LSN()
	s.replica = replica.New(replica.Config{Number: s.number, Zone: s.zone}, s.store)
	return s.replica.Check()
}

// forgetful calls the world's hook with what its server is about to forget.
type forgetful struct {
	serverdisk.Store
	s *Server
}

func (f forgetful) Forget(p kv.Partition, past kv.GCHorizon) (replica.LSN, error) {
	if told := f.s.w.OnForget; told != nil {
		page, _, _ := f.Scan(p, kv.Cursor{Hash: p.First()}, nil, math.MaxInt)
		var e wire.Entry
		for rest, ok := wire.NextEntry(page, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			if past.Has(e.Head) {
				told(f.s.number, &e)
			}
		}
	}
	return f.Store.Forget(p, past)
}

// Kill ends the server as kill -9 with a power loss does.
func (s *Server) Kill() { s.KillTorn(0) }

// Stop ends the server in order, once the router has hung up.
func (s *Server) Stop() {
	if s.link == 0 || !s.stands || s.orphan {
		s.HangUp()
		s.off()
		return
	}
	s.leaves, s.left = true, s.w.now.Mono/1e6
	s.out.push(s.w.now.Mono/1e6, s.session.AppendGoodbye(nil))
}

// off closes the volume of a server that has no link: all that it holds is durable.
func (s *Server) off() {
	s.leaves = false
	if s.store == nil {
		return
	}
	if durable, err := s.store.Sync(); err != nil {
		s.fail(err)
	} else {
		s.durable = durable
		s.KillTorn(0)
	}
}

// KillTorn ends the server when some of what it had not synced has reached the disk: n of 4 parts.
func (s *Server) KillTorn(n int) {
	s.leaves = false
	s.HangUp()
	if s.store != nil {
		s.store.Crash(n)
		s.store = nil
	}
}

// Vanish ends the server as a power loss of its machine does: the router is not told. Of what it
// had not synced, n of 4 parts have reached the disk.
func (s *Server) Vanish(n int) {
	if s.link != 0 && !s.orphan && s.router.core != nil {
		s.router.ghosts = append(s.router.ghosts, s.link)
	}
	s.drop()
	s.KillTorn(n)
}

// fail ends the server for an error of its disk.
func (s *Server) fail(err error) {
	s.w.Printf("server %d ends: %v", s.number, err)
	if s.w.OnDiskError != nil {
		s.w.OnDiskError(s.number, err)
	}
	kept := 2
	if s.w.OnDiskLoss != nil {
		kept = s.w.OnDiskLoss(s.number)
	}
	s.KillTorn(kept)
}

// Wipe replaces the volume by an empty one.
func (s *Server) Wipe() {
	s.wiped++
	s.volume.Wipe(kv.ID{0x50, byte(s.number), s.wiped})
}
