package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// stocked is a store of three servers with so many keys of 100 bytes.
func stocked(t *testing.T, keys int) *steps {
	s := newSteps(t, nil)
	for i := range keys {
		s.one(command.Set, fmt.Sprintf("key:%06d", i), make([]byte, 90), command.Args{})
	}
	s.Pass(1000)
	return s
}

// spare starts one more server.
func (s *steps) spare() *Server {
	srv := newServer(s.World, placement.Server(len(s.Servers)))
	s.Servers = append(s.Servers, srv)
	must(srv.Start())
	return srv
}

// resize asks DS RESIZE.
func (s *steps) resize(w status.Resize) (a status.Resizing) {
	others := s.Router.OnReply
	defer func() { s.Router.OnReply = others }()
	s.Router.OnReply = func(r step.Reply, b []byte) {
		if r.Tag != 0 {
			others(r, b)
			return
		}
		var err error
		a, err = status.DecodeResizing(b)
		must(err)
	}
	s.Router.Wish(0, w)
	s.Settle()
	return a
}

// to is the wish for so many servers and copies.
func to(servers, copies uint8, without ...int) status.Resize {
	w := status.Resize{Do: status.ResizeBegin, Servers: servers, Duplication: copies - 1}
	for _, n := range without {
		w.Without |= 1 << n
	}
	return w
}

// fulfil waits until all has moved, and says how many copies that were.
func (s *steps) fulfil(w status.Resize) uint32 {
	s.t.Helper()
	first := s.resize(w)
	for i := 0; s.Router.Moves(); i++ {
		if s.Pass(100); i == 1200 {
			s.t.Fatalf("%+v does not end: %+v", w, s.resize(status.Resize{}))
		}
	}
	last := s.resize(status.Resize{})
	if first.Refused != "" || last.Left != 0 {
		s.t.Fatalf("%+v: first %+v, at last %+v", w, first, last)
	}
	return last.Moved
}

func (s *steps) missingKeys(keys int) (missing int) {
	for i := range keys {
		if s.one(command.Get, fmt.Sprintf("key:%06d", i), nil, command.Args{}); len(s.answers[s.tag]) < 90 {
			missing++
		}
	}
	return missing
}

func TestResizeMovesAsFewAsPossible(t *testing.T) {
	t.Parallel()
	s := stocked(t, 500)
	for range 7 {
		s.spare()
	}
	for _, c := range []struct {
		wish  status.Resize
		moves uint32
	}{{to(4, 2), 512}, {to(10, 2), 1228}, {to(3, 2), 1433}, {to(3, 3), 1024}, {to(3, 2), 1024}} {
		if moved := s.fulfil(c.wish); moved < c.moves || moved > c.moves+c.moves/200 {
			t.Errorf("%+v: %d copies have moved, want %d", c.wish, moved, c.moves)
		}
	}
	if n := s.missingKeys(500); n > 0 {
		t.Errorf("%d keys are missing", n)
	}
}

// A server that can't take its part is named before anything moves, whether it comes before the wish or
// after.
func TestResizeNamesWhoCannotTakeItsPart(t *testing.T) {
	t.Parallel()
	for says, cramp := range map[string]func(*Server){
		"server 3 is full": func(s *Server) { s.Disk.Room = wire.RoomLow },
		"server 3 is too small: it needs 1 MiB more of memory":   func(s *Server) { s.Disk.Space = wire.Space{Memory: 7000, Disk: 1 << 30} },
		"server 3 is too small: it needs 1 MiB more of its disk": func(s *Server) { s.Disk.Space = wire.Space{Memory: 1 << 30, Disk: 10_000} },
	} {
		s := stocked(t, 100)
		for _, old := range s.Servers { // these may be full
			old.Disk.Room, old.Disk.Space = wire.RoomLow, wire.Space{Keys: 10_000}
		}
		if a := s.resize(to(4, 2)); a.Waits != "server 3 is not connected" {
			t.Errorf("without the server: %+v", a)
		}
		cramp(s.spare())
		s.Pass(2000)
		if a := s.resize(status.Resize{}); !strings.HasPrefix(a.Waits, says) || s.Router.Layout().Places != *placement.NewPlaces(s.Geometry) {
			t.Errorf("%s: %+v", says, a)
		}
		if a := s.resize(to(4, 2)); !strings.HasPrefix(a.Refused, says) {
			t.Errorf("%s, and the wish is taken: %+v", says, a)
		}
		s.Servers[3].Disk.Room, s.Servers[3].Disk.Space = wire.RoomAvailable, wire.Space{}
		s.Pass(1000)
		if a := s.resize(status.Resize{}); a.Waits != "" || a.Moved == 0 {
			t.Errorf("%s no more: %+v", says, a)
		}
	}
}

// evictedByResize is how many keys a store at 99 % of its limit loses while it gets a fourth server, and
// while one comes back that was taken out with all that it held.
func evictedByResize(t *testing.T) int {
	const keys = 5000
	s := stocked(t, keys)
	s.Limit = step.Limit{Bytes: s.held() * 101 / 100, Policy: wire.Random, Samples: 5}
	s.spare()
	s.fulfil(to(4, 2))
	s.Servers[2].Kill()
	s.fulfil(to(4, 2, 2))
	must(s.Servers[2].Start())
	s.Pass(2000)
	return s.missingKeys(keys)
}

func TestResizeEvictsNothing(t *testing.T) {
	t.Parallel()
	if n := evictedByResize(t); n > 0 {
		t.Errorf("%d keys were evicted", n)
	}
}

// Neither waits for the other, though some partitions have copies on both.
func TestTwoBrokenServersAreTakenOut(t *testing.T) {
	t.Parallel()
	s := stocked(t, 0)
	s.spare()
	s.fulfil(to(4, 3))
	s.Servers[2].Kill()
	s.Servers[3].HoldSync = true
	for i := range 100 {
		s.one(command.Set, fmt.Sprintf("key:%06d", i), make([]byte, 90), command.Args{})
	}
	s.resize(to(4, 2, 2, 3))
	s.Pass(5000)
	if a := s.resize(status.Resize{}); !strings.HasPrefix(a.Waits, "server 3 is slow") {
		t.Errorf("while its disk hangs: %+v", a)
	}
	s.Servers[3].Kill()
	s.fulfil(to(4, 2, 2, 3))
	if n := s.missingKeys(100); n > 0 {
		t.Errorf("%d keys are missing", n)
	}
}

// Who takes both servers of some keys out is told that either will do.
func TestLastCopiesAreNotTakenOut(t *testing.T) {
	s := stocked(t, 0)
	s.Servers[0].Kill()
	s.Servers[1].Kill()
	s.Settle()
	if a := s.resize(to(3, 1, 0, 1)); !strings.Contains(a.Waits, "start server 0 or 1") {
		t.Errorf("%+v", a)
	}
}

// Copies follow the zones by themselves. Zones of one server each change nothing.
func TestCopiesFollowZones(t *testing.T) {
	t.Parallel()
	s := stocked(t, 0)
	for _, zones := range []string{"abc", "aab"} {
		if !s.Router.Layout().Version.IsZero() {
			t.Error("the layout has changed without a need")
		}
		for n, srv := range s.Servers {
			srv.Kill()
			srv.zone = zones[n : n+1]
			must(srv.Start())
		}
		s.Pass(20_000)
	}
	for p := range kv.Partition(kv.Partitions) {
		if !s.Holds(p, 2) || len(s.Holders(p)) != 2 {
			t.Fatalf("partition %d is on %v", p, s.Holders(p))
		}
	}
}

// Zones may give a server other copies, and not more. One that is full is named then, too.
func TestFullServerTradesNoCopies(t *testing.T) {
	s := newSteps(t, func(c *step.Config) { c.Geometry = placement.New(4, 1, 4) })
	for n, srv := range s.Servers {
		srv.Kill()
		srv.zone = "aabb"[n : n+1]
		must(srv.Start())
	}
	s.Servers[2].Disk.Room = wire.RoomLow
	s.Pass(3000)
	if a := s.resize(status.Resize{}); a.Waits != "server 2 is full" || s.Router.Layout().Places != *placement.NewPlaces(s.Geometry) {
		t.Errorf("%+v", a)
	}
}

// A wish that was fulfilled stays so, whoever is away after the router's next start.
func TestFulfilledWishIsRemembered(t *testing.T) {
	t.Parallel()
	s := stocked(t, 0)
	s.spare()
	s.fulfil(to(4, 2))
	s.Router.Kill()
	s.Servers[1].Kill()
	must(s.Router.Start())
	s.Pass(100)
	if a := s.resize(status.Resize{}); a.Left != 0 || a.Waits != "" || s.Router.Moves() {
		t.Errorf("%+v", a)
	}
}

// A spare with a volume of another store is refused. The router does not doubt its own for that.
func TestSpareOfAnotherStore(t *testing.T) {
	other := newSteps(t, func(c *step.Config) { c.Cluster = kv.ID{0xc2} })
	foreign := other.spare()
	other.Pass(100)
	foreign.Kill()

	s := stocked(t, 1)
	s.resize(to(4, 2))
	srv := s.spare()
	srv.Kill()
	srv.Restore(foreign.Snapshot())
	must(srv.Start())
	if s.Pass(100); !strings.Contains(srv.refused, "another cluster") || s.missingKeys(1) > 0 {
		t.Errorf("the spare is told %q, a client %q", srv.refused, s.answers[s.tag])
	}
}

// A router on an empty volume does not take itself for the right one because a new spare has come.
func TestSpareFoundsNothing(t *testing.T) {
	s := stocked(t, 1)
	s.Router.Kill()
	s.Router.Lose()
	for _, srv := range s.Servers {
		srv.Kill()
	}
	must(s.Router.Start())
	s.spare()
	s.Pass(3000)
	if s.one(command.Set, "k", []byte("v"), command.Args{}); s.answers[s.tag] == "OK" {
		t.Error("a write was acknowledged")
	}
}

// amidTransactions has clients change two keys in one step, so that there is always a note of them, until
// done says so.
func (s *steps) amidTransactions(what string, done func() bool) {
	s.t.Helper()
	for round := 0; !done(); round++ {
		if round == 30_000 {
			s.t.Fatalf("%s does not end", what)
		}
		s.send(false, fmt.Sprintf("mset a %d b %d", round, round))
		s.Router.Sync()
		for _, srv := range s.Servers {
			srv.Connect()
			srv.deliver()
			srv.receive()
			srv.Sync()
		}
		if round%4 == 0 {
			s.tick(s.Router)
		}
	}
	s.Settle()
	for tag, answer := range s.answers {
		if answer != "OK" {
			s.t.Fatalf("%s: request %d is answered %s", what, tag, answer)
		}
	}
}

// Copies move although each sync takes 200 ms, and a client never leaves one key alone.
func TestSlowDisksHoldNothingUp(t *testing.T) {
	s := stocked(t, 0)
	p := kv.HashKey(0, []byte("a")).Partition()
	n := s.Holders(p)[0]
	for _, slow := range []struct {
		disk   *bool
		change placement.Change
	}{
		{&s.Router.HoldSync, placement.Change{Partition: p, Server: n, Leaves: true}},
		{&s.Servers[s.Holders(p)[1]].HoldSync, placement.Change{Partition: p, Server: n}},
	} {
		for tick := 0; s.Holds(p, n) == slow.change.Leaves; tick++ {
			if tick == 500 {
				t.Fatalf("%+v does not happen", slow.change)
			}
			*slow.disk = true
			s.one(command.Set, "a", []byte("v"), command.Args{})
			s.Router.Move(slow.change)
			s.Pass(step.TickInterval)
			if *slow.disk = false; tick%10 == 9 { // one sync, and not those that follow from it
				s.Router.Sync()
				s.Servers[s.Holders(p)[0]].Sync()
			}
		}
		s.Pass(1000)
	}
}

// Keys that transactions never leave alone are healed, and move, like others.
func TestTransactionsHoldNothingUp(t *testing.T) {
	t.Parallel()
	s := stocked(t, 0)
	n := s.Holders(kv.HashKey(0, []byte("a")).Partition())[0]
	s.Servers[n].Kill()
	s.Servers[n].Wipe()
	must(s.Servers[n].Start())
	s.amidTransactions("filling a server", func() bool { c := s.Router.Contact(n); return c.Connected && !c.Dirty })
	s.resize(to(3, 2, int(n)))
	s.amidTransactions("taking it out", func() bool { return !s.Router.Moves() })
}

// Nobody waits for a server that only gives copies up. So nothing may pile up for one that hangs.
func TestNothingPilesUpForWhoLeaves(t *testing.T) {
	t.Parallel()
	s := newSteps(t, func(c *step.Config) { c.Geometry, c.LaneOperations = placement.New(3, 2, 4), 4 })
	s.Servers[2].HoldSync = true
	for p := range kv.Partition(100) {
		if !s.Router.Move(placement.Change{Partition: p, Server: 2, Leaves: true}) {
			t.Fatalf("partition %d does not begin to move", p)
		}
		s.Pass(step.TickInterval)
		if err := s.Router.Audit(); err != nil || s.Holds(p, 2) {
			t.Fatalf("partition %d is on %v: %v", p, s.Holders(p), err)
		}
	}
}

// A server that was taken out is a spare, and no key's home.
func TestWhoWasTakenOutIsShownSo(t *testing.T) {
	t.Parallel()
	s := stocked(t, 0)
	key := s.KeyAt("k", 0, 2)
	s.fulfil(to(2, 2))
	var body []byte
	s.Router.OnReply = func(_ step.Reply, b []byte) { body = slices.Clone(b) }
	s.Router.Step(step.Input{Kind: step.InRequest, Op: step.OpWhy, Key: key})
	s.Settle()
	if why, err := status.DecodeWhy(body); err != nil || why.Home == 2 {
		t.Errorf("%+v, %v", why, err)
	}
	s.Router.Step(step.Input{Kind: step.InRequest, Op: step.OpServers})
	s.Settle()
	if list, err := status.DecodeServers(body); err != nil || len(list) != 3 || list[1].Spare || !list[2].Spare {
		t.Errorf("%+v, %v", list, err)
	}
}

// Who adopts a store that was resized may give the router today's numbers. He is told the right ones.
func TestAdoptionNamesTheFirstNumbers(t *testing.T) {
	s := stocked(t, 0)
	s.Router.Kill()
	s.Router.Lose()
	s.Geometry = placement.New(4, 1, int(s.Geometry.Databases))
	s.Config.Geometry, s.Config.Adopt = s.Geometry, true
	must(s.Router.Start())
	if s.Pass(1000); !strings.Contains(s.Servers[0].refused, "--number-of-servers 3 --duplication 1") {
		t.Errorf("a server is told %q", s.Servers[0].refused)
	}
}

// A lane is as long as from its oldest request on. While that waits for a disk, moving waits too.
func TestNothingPilesUpBehindALateRead(t *testing.T) {
	t.Parallel()
	s := newSteps(t, func(c *step.Config) { c.Geometry, c.LaneOperations = placement.New(2, 1, 4), 4 })
	s.one(command.Set, "k", []byte("v"), command.Args{})
	s.Pass(1000)
	for _, srv := range s.Servers {
		srv.Disk.ReadMillis = 500
	}
	s.one(command.Get, "k", nil, command.Args{})
	for p := range kv.Partition(100) {
		s.Router.Move(placement.Change{Partition: p, Server: placement.Server(p % 2), Leaves: true})
		s.Settle()
		if err := s.Router.Audit(); err != nil {
			t.Fatalf("partition %d: %v", p, err)
		}
	}
}
