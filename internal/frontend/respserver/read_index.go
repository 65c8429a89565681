package respserver

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// readIndexGate delays each reply until a quorum has confirmed this router's leadership in a round (a beat) that
// started after the command arrived: raft's ReadIndex. So a deposed leader serves no stale reads. It is one
// queue for all clients, which keeps the order of replies across connections.
//
// The gate has no timeout. A round either ends, or the group's state machine ends the leadership, and with
// it this port.
//
// Locks are taken in this order: connection, gate, outbox.
type readIndexGate struct {
	ask    func(yes func()) // nil: nothing waits
	begun  atomic.Uint64    // beats
	wanted atomic.Uint64    // the beat that the latest command needs
	mu     struct {
		sync.Mutex
		queue     []held
		last      uint64 // the beat that the end of the queue needs
		came      uint64 // the latest beat that came back
		underWay  bool
		releasing bool // somebody writes what has left the queue
	}
	batch []held // of who is releasing
	burst netpoll.WriteBatch
}

// held is what a connection may write after a beat.
type held struct {
	conn *Conn
	upTo link.Mark
	beat uint64
}

func (g *readIndexGate) init(s *Server) { g.ask = s.cfg.ConfirmLeadership }

// arrived notes that the connection was read. The beat that it needs has not begun.
func (g *readIndexGate) arrived(c *Conn) {
	if g.ask != nil {
		n := g.begun.Load() + 1
		c.beat.Store(n)
		g.wanted.Store(n)
	}
}

// Ask begins a beat if commands have come since the last began. The driver calls it once a turn,
// when all connections were read.
func (s *Server) Ask() {
	g := &s.gate
	if g.ask == nil || g.wanted.Load() <= g.begun.Load() {
		return
	}
	g.mu.Lock()
	g.beginLocked()
	g.mu.Unlock()
}

func (g *readIndexGate) beginLocked() {
	if g.mu.underWay || max(g.wanted.Load(), g.mu.last) <= g.begun.Load() {
		return
	}
	g.mu.underWay = true
	g.begun.Add(1)
	g.ask(g.onConfirmed)
}

// pass puts what the connection has to write at the end of the queue. It reports whether the caller
// may write it at once.
func (g *readIndexGate) pass(c *Conn) bool {
	if g.ask == nil {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	m := c.out.Mark()
	if m == c.noted {
		return false
	}
	c.noted = m
	beat := max(c.beat.Load(), g.mu.last)
	if beat <= g.mu.came && len(g.mu.queue) == 0 && !g.mu.releasing {
		c.out.Allow(m)
		return true
	}
	g.mu.queue, g.mu.last = append(g.mu.queue, held{c, m, beat}), beat
	g.beginLocked()
	return false
}

// onConfirmed follows a beat that has come back.
func (g *readIndexGate) onConfirmed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.came, g.mu.underWay = g.begun.Load(), false
	g.beginLocked()
	if g.mu.releasing {
		return // that one goes on
	}
	g.mu.releasing = true
	for g.takeLocked() {
		g.mu.Unlock()
		for i := range g.batch {
			h := &g.batch[i]
			h.conn.out.Allow(h.upTo) // not earlier: it may be there twice, with others between
			h.conn.out.FlushBy(&g.burst)
		}
		g.burst.Write()
		for i := range g.batch {
			g.batch[i].conn.wakeWaiting()
		}
		g.mu.Lock()
	}
	g.mu.releasing = false
}

// takeLocked moves what may leave from the queue to the batch.
func (g *readIndexGate) takeLocked() bool {
	n := 0
	for n < len(g.mu.queue) && g.mu.queue[n].beat <= g.mu.came {
		n++
	}
	clear(g.batch)
	g.batch = append(g.batch[:0], g.mu.queue[:n]...)
	rest := g.mu.queue[:copy(g.mu.queue, g.mu.queue[n:])]
	clear(g.mu.queue[len(rest):])
	g.mu.queue = rest
	return n > 0
}
