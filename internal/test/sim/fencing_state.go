package sim

import (
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// FencingState returns the fencing state of a running router.
func (r *Router) FencingState() sessions.FencingState { return r.core.Standing() }

// Serves reports whether the router is running and serves clients: it is neither fenced nor checking with
// its servers whether it was replaced.
func (r *Router) Serves() bool {
	if !r.Up() {
		return false
	}
	st := r.core.Standing()
	return st.Fenced == sessions.Unfenced && !st.Collecting
}

// KnownRouter returns the identity that a running server has stored, and the highest journal sequence that
// it has seen from its router.
func (s *Server) KnownRouter() (id replica.Identity, sequence uint64) {
	return s.replica.Identity(), s.replica.JournalSequence()
}

// Reachable reports whether the server would dial at once, and its frames would arrive.
func (s *Server) Reachable() bool {
	now := s.w.now.Mono / 1e6
	return s.store != nil && !s.stopping && (s.Disk == serverdisk.Faults{}) && !s.Unplugged && !s.Paused && !s.HoldIn && !s.HoldOut && !s.orphan &&
		s.in.isHealthy(now) && s.out.isHealthy(now) && (s.dials.at != s.w.now.Mono || s.dials.count < maxDials)
}

// LinkedTo reports whether the server is connected to the given router.
func (s *Server) LinkedTo(r *Router) bool { return s.link != 0 && s.router == r }

// Persist makes all of the server's writes durable, regardless of its disk faults.
func (s *Server) Persist() {
	if s.store == nil {
		return
	}
	faults := s.Disk
	s.Disk = serverdisk.Faults{}
	if durable, err := s.store.Sync(); err == nil {
		s.durable = durable
	}
	s.Disk = faults
}

// Durable returns the apply sequence up to which the server's writes are known to be durable.
func (s *Server) Durable() uint64 { return uint64(s.durable) }

// DurableFlush returns the version up to which a database is flushed, according to the server's disk.
func (s *Server) DurableFlush(db kv.DB) kv.Version { return s.volume.Flushed(db) }

// Value returns the value of the record with head h, if the server has it intact. For a server that is down
// it reads the disk.
func (s *Server) Value(db kv.DB, key []byte, h kv.Head) ([]byte, bool) {
	if s.store == nil {
		head, v, whole := s.volume.Value(db, key)
		return v, whole && head == h
	}
	faults := s.Disk
	s.Disk = serverdisk.Faults{} // a value that is only unreadable for now is not lost
	head, v, _, status := s.store.Read(db, key, nil)
	s.Disk = faults
	return v, status == wire.StatusOK && head == h
}
