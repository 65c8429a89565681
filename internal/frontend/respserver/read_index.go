package respserver

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/frontend/readindex"
	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// readIndexGate drives a readindex.Gate for concurrent connections. An arriving command takes no lock.
//
// Lock order: connection, gate, outbox.
type readIndexGate struct {
	confirm func(yes func()) // starts a round; nil disables the gate
	next    atomic.Uint64    // copy of Gate.NextRound, updated before a round starts
	wanted  atomic.Uint64    // highest round that a command needs
	mu      struct {
		sync.Mutex
		gate      readindex.Gate[gatedOutput]
		releasing bool // a goroutine is writing the released entries
	}
	batch  []gatedOutput // only the releasing goroutine accesses batch and writes
	writes netpoll.WriteBatch
}

// gatedOutput is the output that a connection may write once a round is confirmed.
type gatedOutput struct {
	conn       *Conn
	upTo       link.Watermark
	leftToLoop bool // set by writeBatch
}

func (g *readIndexGate) init(s *Server) {
	g.confirm = s.cfg.ConfirmLeadership
	g.next.Store(g.mu.gate.NextRound())
}

// raiseRound sets round to at least n. With a plain store, a delayed goroutine could lower it.
func raiseRound(round *atomic.Uint64, n uint64) {
	for old := round.Load(); old < n && !round.CompareAndSwap(old, n); {
		old = round.Load()
	}
}

// requireNextRound records that a command has arrived on c.
func (g *readIndexGate) requireNextRound(c *Conn) {
	if g.confirm != nil {
		n := g.next.Load()
		raiseRound(&g.wanted, n) // first, so that no output waits for a round that is not wanted
		raiseRound(&c.round, n)
	}
}

// requireLatestRound makes c's next reply wait for the round that the latest command of any client needs. The
// reply to a blocking command shows the effect of a push that arrived after it.
func (g *readIndexGate) requireLatestRound(c *Conn) { raiseRound(&c.round, g.wanted.Load()) }

// StartReadIndex starts a ReadIndex round if commands have arrived since the last one started. The engine
// calls it once per step, after all connections were read.
func (s *Server) StartReadIndex() {
	g := &s.gate
	if g.confirm == nil || g.wanted.Load() < g.next.Load() {
		return
	}
	g.mu.Lock()
	g.startRoundLocked()
	g.mu.Unlock()
}

func (g *readIndexGate) startRoundLocked() {
	if g.mu.gate.StartRound(g.wanted.Load()) {
		g.next.Store(g.mu.gate.NextRound())
		g.confirm(g.onConfirmed)
	}
}

// submit queues the connection's new output behind all earlier output. It reports whether the caller may
// write it immediately.
func (g *readIndexGate) submit(c *Conn) bool {
	if g.confirm == nil {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	m := c.out.Watermark()
	if m == c.gatedUpTo {
		return false
	}
	c.gatedUpTo = m
	round := c.round.Load()
	if g.mu.gate.Passes(round) && !g.mu.releasing {
		c.out.AllowUpTo(m)
		return true
	}
	g.mu.gate.Hold(gatedOutput{conn: c, upTo: m}, round)
	g.startRoundLocked()
	return false
}

// onConfirmed handles a confirmed round: it starts the next one if needed, and writes the replies that were
// waiting.
func (g *readIndexGate) onConfirmed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.gate.Confirm()
	g.startRoundLocked()
	if g.mu.releasing {
		return // that goroutine continues with this round
	}
	g.mu.releasing = true
	for g.dequeueConfirmedLocked() {
		g.mu.Unlock()
		g.writeBatch()
		g.mu.Lock()
	}
	g.mu.releasing = false
}

// writeBatch writes the released output. Other loops begin with their shares after the messages have left.
func (g *readIndexGate) writeBatch() {
	for i := range g.batch {
		h := &g.batch[i]
		h.conn.out.AllowUpTo(h.upTo) // not earlier: a connection may occur twice, with others in between
		h.leftToLoop = h.conn.leavesWriteToLoop(&g.writes)
		if !h.leftToLoop {
			h.conn.out.FlushBatched(&g.writes)
		}
	}
	g.writes.Write()
	for _, h := range g.batch {
		if h.leftToLoop {
			h.conn.wakeToWrite()
		} else {
			h.conn.wakeWaiting()
		}
	}
}

// dequeueConfirmedLocked moves the confirmed entries from the queue to the batch, and reports whether there
// were any.
func (g *readIndexGate) dequeueConfirmedLocked() bool {
	clear(g.batch)
	g.batch = g.mu.gate.Release(g.batch[:0])
	return len(g.batch) > 0
}
