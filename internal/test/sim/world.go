package sim

import (
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// baseWall is the Unix milliseconds at which every world begins; traces show times relative to it.
const baseWall = 1_700_000_000_000

// World is a router, its journal, its servers and the network between them: one goroutine, virtual
// time. Whatever happens is written to the trace.
type World struct {
	Geometry placement.Geometry // that the store was made with
	layout   *placement.Layout  // as the router last had it
	Config   step.Config
	Router   *Router
	Limit    step.Limit // of what the store holds
	Paused   *Router    // beside it: what it sends and hears waits; nil = none
	Servers  []*Server
	trio     *Trio // nil: there is one router
	now      step.Now
	nextLink step.LinkID
	starts   int  // of routers: each has an id of its own for its journal, should it adopt
	lost     byte // volumes of routers
	trace    strings.Builder
	inputs   []step.Input
	Quiet    bool // no trace
	// Transfers is what became of large values.
	Transfers Transfers
	// Hooks, each may be nil: an event of the core; a server's answer to a write, to a read.
	OnEvent   func(step.Event)
	OnApplied func(placement.Server, *wire.Frame)
	OnRecord  func(placement.Server, *wire.Frame)
	// OnForget is called with each record that a server is about to forget.
	OnForget func(placement.Server, *wire.Entry)
	// OnCompared is called when a router asks a server for the digests of all partitions.
	OnCompared func(*Router, placement.Server)
	// OnBroken is called when the network's doing closes a link, OnDiskError when a disk's ends a
	// server.
	OnBroken    func(error)
	OnDiskError func(placement.Server, error)
	// OnDiskLoss tells how many fourths of what a server has not synced survive an error of its
	// disk; nil = 2.
	OnDiskLoss func(placement.Server) int
}

// Databases is the number of databases of every world.
const Databases = 16

// Config is that of a world's router, without a geometry.
func Config() step.Config {
	cfg := step.DefaultConfig()
	cfg.Cluster, cfg.Journal, cfg.Router = kv.ID{0xc1}, kv.ID{0x10}, 1
	cfg.SweepMillis = 0 // scenarios ask for comparisons
	cfg.ScrubMillis = 0 // and for scrubs
	cfg.HotBytes = 0    // and are about what servers answer
	return cfg
}

// New is a world with usual settings.
func New(servers, duplication int) *World {
	cfg := Config()
	cfg.Geometry = placement.New(servers, duplication, Databases)
	return NewWorld(cfg)
}

// NewWorld is a world whose router and servers have not started.
func NewWorld(cfg step.Config) *World {
	w := &World{Geometry: cfg.Geometry, layout: placement.NewLayout(cfg.Geometry), Config: cfg, now: step.Now{Wall: baseWall, Mono: 1e9}}
	w.Router = &Router{w: w, volume: journaldisk.NewModel()}
	for n := range int(cfg.Geometry.Servers) {
		w.Servers = append(w.Servers, newServer(w, placement.Server(n)))
	}
	return w
}

// UseEngine gives every server, none of which has started, an empty volume of the durable engine.
func (w *World) UseEngine(reached *serverdisk.Reached) {
	for _, s := range w.Servers {
		s.volume = serverdisk.NewDurable(kv.ID{0x50, byte(s.number)}, reached)
	}
}

// UseJournal gives the router, which has not started, an empty volume with a real journal.
func (w *World) UseJournal(d *journaldisk.Durables) {
	d.Geometry = w.Geometry
	w.Router.volume = d.New()
}

// Holders is the servers that have copies of the partition, as the router last knew.
func (w *World) Holders(p kv.Partition) (list []placement.Server) {
	place := &w.layout.Places[p]
	for i, n := range place.Servers {
		if place.Used>>i&1 == 1 {
			list = append(list, placement.Server(n))
		}
	}
	return list
}

// Version is that of the layout.
func (w *World) Version() kv.Version { return w.layout.Version }

// Holds reports whether the server has a copy of the partition, likewise.
func (w *World) Holds(p kv.Partition, n placement.Server) bool {
	return w.layout.Places.Copy(p, n) >= 0
}

// Trace gives what happened since the last call.
func (w *World) Trace() string {
	s := w.trace.String()
	w.trace.Reset()
	return s
}

// Printf adds a line to the trace.
func (w *World) Printf(format string, args ...any) {
	if !w.Quiet {
		fmt.Fprintf(&w.trace, format+"\n", args...)
	}
}

// Now is the time.
func (w *World) Now() step.Now { return w.now }

// Pass lets time go by in ticks, and everything that is not held happen in between.
func (w *World) Pass(millis int64) {
	if w.trio != nil {
		w.trio.pass(millis)
		return
	}
	for ; millis > 0; millis -= step.TickInterval {
		w.now.Wall += step.TickInterval
		w.now.Mono += step.TickInterval * 1e6
		if w.Router.core != nil && w.now.Mono >= w.Router.effects.TickAt {
			w.inputs = append(w.moved(w.inputs[:0]), step.Input{Kind: step.InTick})
			w.Router.Step(w.inputs...)
		}
		for _, s := range w.Servers {
			s.tick()
		}
		w.Settle()
	}
}

// Fork pauses the router and puts another in its place, on a copy of its volume.
func (w *World) Fork() {
	w.Paused, w.Router = w.Router, &Router{w: w, OnReply: w.Router.OnReply}
	w.Paused.Snapshot()(w.Router)
}

// Swap pauses the router and resumes the paused one.
func (w *World) Swap() { w.Router, w.Paused = w.Paused, w.Router }

// As lets something happen in a world whose router is r.
func (w *World) As(r *Router, f func()) {
	was := w.Router
	w.Router = r
	w.now.Wall += r.ahead - was.ahead
	f()
	w.now.Wall += was.ahead - r.ahead
	w.Router = was
}

// tick lets time go by, for several routers.
func (w *World) tick(routers ...*Router) {
	w.now.Wall += step.TickInterval
	w.now.Mono += step.TickInterval * 1e6
	for _, r := range routers {
		if r != nil && r.core != nil {
			w.As(r, func() {
				w.inputs = append(w.moved(w.inputs[:0]), step.Input{Kind: step.InTick})
				r.Step(w.inputs...)
			})
		}
	}
	for _, s := range w.Servers {
		s.tick()
	}
}

// JumpWall moves the wall clock alone.
func (w *World) JumpWall(millis int64) { w.now.Wall += millis }

// Pause lets time go by of which neither router nor servers notice anything until it is over.
func (w *World) Pause(millis int64) {
	w.PauseRouter(millis)
	for _, s := range w.Servers {
		s.heard += millis
	}
}

// PauseRouter lets time go by of which the router notices nothing until it is over.
func (w *World) PauseRouter(millis int64) {
	w.now.Wall += millis
	w.now.Mono += millis * 1e6
}

// maxRounds bounds what may follow from one event: more is a loop. A pipeline of some thousand
// writes that there is no room for takes three rounds for each.
const maxRounds = 50_000

// Settle delivers frames and syncs disks, round by round in a fixed order, until nothing
// moves but what is held.
func (w *World) Settle() {
	if w.trio != nil {
		w.trio.settle()
		return
	}
	rounds := 0
	for moved := true; moved; rounds++ {
		if rounds > maxRounds {
			panic("sim: the world does not settle")
		}
		moved = w.Router.Sync()
		for _, s := range w.Servers {
			moved = s.Connect() || moved
			moved = s.leave() || moved
			moved = s.receive() || moved
			moved = s.Sync() || moved
			moved = s.deliver() || moved
		}
	}
}

// KeyAt is the first of name, name1, name2 … whose home in the database is the server.
func (w *World) KeyAt(name string, db kv.DB, home placement.Server) []byte {
	key := []byte(name)
	for i := 1; w.Geometry.Home(kv.HashKey(db, key).Partition()) != home; i++ {
		key = fmt.Appendf(nil, "%s%d", name, i)
	}
	return key
}

// version shows a version without its router.
func (w *World) version(v kv.Version) string {
	if v.IsZero() {
		return "-"
	}
	s := v.String()
	return s[:strings.LastIndexByte(s, '.')]
}

// Head shows a record without its value.
func (w *World) Head(h kv.Head) string {
	if !h.Exists() {
		return "none"
	}
	s := fmt.Sprintf("%s@%s", h.Kind, w.version(h.Version))
	if h.Expiry != 0 {
		s += fmt.Sprintf(" until %+d", h.Expiry-baseWall)
	}
	return s
}
