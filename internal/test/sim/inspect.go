package sim

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// Down reports whether no core runs.
func (r *Router) Down() bool { return r.core == nil }

// Life tells cores apart: which start of a router in this world the one that runs has had.
func (r *Router) Life() int { return r.life }

// SteppedAt is the steady milliseconds of the core's latest step.
func (r *Router) SteppedAt() int64 { return r.stepped }

// Pending is how many operations the journal has not synced, and how many reads it has not
// answered.
func (r *Router) Pending() int {
	n := len(r.answers)
	for i := range r.steps {
		n += len(r.steps[i].Ops) + len(r.steps[i].Reads)
	}
	return n
}

// Failed reports whether the journal has failed and was not reopened.
func (r *Router) Failed() bool { return r.failed }

// Slow reports whether the router has found a server slow.
func (r *Router) Slow() bool {
	for _, s := range r.Servers() {
		if s.Slow {
			return true
		}
	}
	return false
}

// Servers is what DS SERVERS would tell: nothing if the router is too busy.
func (r *Router) Servers() []status.ServerStatus {
	list, err := status.DecodeServers(r.ask(step.OpServers))
	if err != nil {
		panic(err)
	}
	return list
}

// Convergence is what DS CONVERGED would tell.
func (r *Router) Convergence() status.Convergence {
	c, err := status.DecodeConvergence(r.ask(step.OpConverged))
	if err != nil {
		panic(err)
	}
	return c
}

// ask runs an operation that the core answers at once.
func (r *Router) ask(op step.Op) (answer []byte) {
	then := r.OnReply
	defer func() { r.OnReply = then }()
	r.OnReply = func(_ step.Reply, b []byte) { answer = append(answer, b...) }
	r.Step(step.Input{Kind: step.InRequest, Op: op})
	return answer
}

// compares reports whether one of the frames asks for the digests of all partitions.
func compares(frames []byte) bool {
	var f wire.Frame
	for len(frames) >= wire.HeaderSize {
		n := 4 + int(binary.LittleEndian.Uint32(frames))
		if wire.Type(frames[12]) == wire.Digest && wire.Decode(frames[:n], &f) == nil && f.Count == kv.Partitions {
			return true
		}
		frames = frames[n:]
	}
	return false
}

// Number is the server's.
func (s *Server) Number() placement.Server { return s.number }

// Alive reports whether the server runs.
func (s *Server) Alive() bool { return s.store != nil }

// Connected reports whether the server has a link.
func (s *Server) Connected() bool { return s.link != 0 }

// Well reports whether nothing keeps the server from answering the router that runs.
func (s *Server) Well() bool {
	now := s.w.now.Mono / 1e6
	return s.store != nil && s.LinkedTo(s.w.Router) && s.welcome && !s.leaves && !s.orphan && !s.HoldIn && !s.HoldOut && !s.HoldSync && !s.HoldLarge && !s.Paused &&
		s.Disk == serverdisk.Faults{} && s.in.calm(now) && s.out.calm(now)
}

// SetWeather makes the weather of the server's link, in each direction.
func (s *Server) SetWeather(in, out Weather) { s.in.weather, s.out.weather = in, out }

// Store is the open volume, or nil.
func (s *Server) Store() serverdisk.Store { return s.store }

// Unsynced reports whether the server holds what its disk does not.
func (s *Server) Unsynced() bool { return s.store != nil && s.store.LSN() > s.durable }

// Snapshot is a backup of the volume.
func (s *Server) Snapshot() serverdisk.Volume { return s.volume.Snapshot() }

// Restore puts another volume in the place of the server's, which is down.
func (s *Server) Restore(v serverdisk.Volume) { s.volume = v }

// Swap puts another volume in the place of the server's, which is down, and gives its own.
func (s *Server) Swap(v serverdisk.Volume) serverdisk.Volume {
	own := s.volume
	s.volume = v
	return own
}

// Spoil damages a file of the volume of a server that is down. It returns what it did; "" if
// nothing.
func (s *Server) Spoil(roll uint32) string { return s.volume.Spoil(roll) }

// DurableHead is what the server's disk holds of a key; none if it is damaged.
func (s *Server) DurableHead(db kv.DB, key []byte) kv.Head { return s.volume.Head(db, key) }

// Rotten reports whether what the server's disk holds of a key is damaged.
func (s *Server) Rotten(db kv.DB, key []byte) bool { return s.volume.Rotten(db, key) }

// Release ends what holds the server up.
func (s *Server) Release() {
	s.Disk = serverdisk.Faults{}
	s.HoldIn, s.HoldOut, s.HoldSync, s.HoldLarge, s.Unplugged, s.Paused = false, false, false, false, false, false
}

// TryAgain lets a server that was refused dial again.
func (s *Server) TryAgain() { s.refused = "" }
