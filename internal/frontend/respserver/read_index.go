package respserver

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// readIndexGate delays each reply until a quorum confirms this router's leadership in a round that started
// after the command arrived (raft ReadIndex). This keeps a deposed leader from serving stale reads. One
// queue serves all clients, which preserves the order of replies across connections.
//
// The gate has no timeout. Either a round completes, or the raft state machine ends the leadership, and
// with it this Server.
//
// Lock order: connection, gate, outbox.
type readIndexGate struct {
	confirm func(yes func()) // starts a round; nil disables the gate
	started atomic.Uint64    // number of rounds started
	wanted  atomic.Uint64    // round that the latest command needs
	mu      struct {
		sync.Mutex
		queue     []gatedOutput
		last      uint64 // round that the last queue entry needs
		confirmed uint64 // latest confirmed round
		inFlight  bool
		releasing bool // a goroutine is writing the released entries
	}
	batch  []gatedOutput // only the releasing goroutine accesses batch and writes
	writes netpoll.WriteBatch
}

// gatedOutput is the output that a connection may write once a round is confirmed.
type gatedOutput struct {
	conn  *Conn
	upTo  link.Watermark
	round uint64
}

func (g *readIndexGate) init(s *Server) { g.confirm = s.cfg.ConfirmLeadership }

// requireNextRound records that a command has arrived on c. Its reply needs a round that has not started
// yet.
func (g *readIndexGate) requireNextRound(c *Conn) {
	if g.confirm != nil {
		n := g.started.Load() + 1
		c.round.Store(n)
		g.wanted.Store(n)
	}
}

// requireLatestRound makes c's next reply wait for the round that the latest command of any client needs. The
// reply to a blocking command shows the effect of a push that arrived after it.
func (g *readIndexGate) requireLatestRound(c *Conn) { c.round.Store(g.wanted.Load()) }

// StartReadIndex starts a ReadIndex round if commands have arrived since the last one started. The engine
// calls it once per step, after all connections were read.
func (s *Server) StartReadIndex() {
	g := &s.gate
	if g.confirm == nil || g.wanted.Load() <= g.started.Load() {
		return
	}
	g.mu.Lock()
	g.startRoundLocked()
	g.mu.Unlock()
}

func (g *readIndexGate) startRoundLocked() {
	if g.mu.inFlight || max(g.wanted.Load(), g.mu.last) <= g.started.Load() {
		return
	}
	g.mu.inFlight = true
	g.started.Add(1)
	g.confirm(g.onConfirmed)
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
	round := max(c.round.Load(), g.mu.last)
	if round <= g.mu.confirmed && len(g.mu.queue) == 0 && !g.mu.releasing {
		c.out.AllowUpTo(m)
		return true
	}
	g.mu.queue, g.mu.last = append(g.mu.queue, gatedOutput{c, m, round}), round
	g.startRoundLocked()
	return false
}

// onConfirmed handles a confirmed round: it starts the next one if needed, and writes the replies that were
// waiting.
func (g *readIndexGate) onConfirmed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.confirmed, g.mu.inFlight = g.started.Load(), false
	g.startRoundLocked()
	if g.mu.releasing {
		return // that goroutine continues with this round
	}
	g.mu.releasing = true
	for g.dequeueConfirmedLocked() {
		g.mu.Unlock()
		for i := range g.batch {
			h := &g.batch[i]
			h.conn.out.AllowUpTo(h.upTo) // not earlier: a connection may occur twice, with others in between
			h.conn.out.FlushBatched(&g.writes)
		}
		g.writes.Write()
		for i := range g.batch {
			g.batch[i].conn.wakeWaiting()
		}
		g.mu.Lock()
	}
	g.mu.releasing = false
}

// dequeueConfirmedLocked moves the confirmed entries from the queue to the batch, and reports whether there
// were any.
func (g *readIndexGate) dequeueConfirmedLocked() bool {
	n := 0
	for n < len(g.mu.queue) && g.mu.queue[n].round <= g.mu.confirmed {
		n++
	}
	clear(g.batch)
	g.batch = append(g.batch[:0], g.mu.queue[:n]...)
	rest := g.mu.queue[:copy(g.mu.queue, g.mu.queue[n:])]
	clear(g.mu.queue[len(rest):])
	g.mu.queue = rest
	return n > 0
}
