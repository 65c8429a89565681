package respserver

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// connList holds connections until the engine's next step. The engine fetches them,
// because a connection may be killed while the engine's lock is held, as in a transaction.
type connList[T any] struct {
	pending atomic.Bool
	mu      struct {
		sync.Mutex
		conns []T
	}
}

func (k *connList[T]) add(conn T) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.conns = append(k.mu.conns, conn)
	k.pending.Store(true)
}

func (k *connList[T]) take() []T {
	if !k.pending.Load() {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	conns := k.mu.conns
	k.mu.conns = nil
	k.pending.Store(false)
	return conns
}

// TakeKilled returns the connections that were killed or evicted since the last call. The engine must pass them to
// the core before any other input: see step.InClientKilled.
func (s *Server) TakeKilled() []step.ConnID { return s.killed.take() }
