package respserver

import (
	"sync"
	"sync/atomic"
)

const (
	// permitBytes is the memory of a connection's first pending command, with its part of the buffers of a step.
	permitBytes = 4 << 10
	// minPermits keeps the servers busy, however small the total is.
	minPermits = 256
)

// permitQueue is a FIFO semaphore that limits how many connections have commands on keys in the core. commandBudget
// lets each have one, and thousands of those would exceed a small total. The queue is unused while there are no more
// connections than permits.
//
// A connection holds a permit only while it waits for the core, and never for a client. But if the commands of all
// holders wait for a locked key or a silent server, those on other keys wait too. Commands without keys, such as PING
// and SCRIPT KILL, need no permit.
type permitQueue struct {
	limit atomic.Int64
	mu    struct {
		sync.Mutex
		held    int64
		waiting []*permitTicket // may still list tickets that have left
	}
}

// permitTicket is a connection's state in the permitQueue, whose lock guards it.
type permitTicket struct {
	wake         func() // must not block
	waits, holds bool
}

// tryAcquire reports whether the ticket has a permit that no other one waits for, and takes a free one.
func (q *permitQueue) tryAcquire(t *permitTicket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.takeFreeLocked(t)
	return t.holds && len(q.mu.waiting) == 0
}

// acquire reports whether the ticket has a permit. If not, the queue wakes it once it has.
func (q *permitQueue) acquire(t *permitTicket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.takeFreeLocked(t)
	if !t.holds && !t.waits {
		t.waits = true
		q.mu.waiting = append(q.mu.waiting, t)
	}
	return t.holds
}

func (q *permitQueue) takeFreeLocked(t *permitTicket) {
	if !t.holds && len(q.mu.waiting) == 0 && q.mu.held < q.limit.Load() {
		t.holds = true
		q.mu.held++
	}
}

// release passes on the ticket's permit, or ends its wait.
func (q *permitQueue) release(t *permitTicket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.holds {
		q.mu.held--
	}
	t.holds, t.waits = false, false
	for len(q.mu.waiting) > 0 && q.mu.held < q.limit.Load() {
		next := q.mu.waiting[0]
		q.mu.waiting[0] = nil
		q.mu.waiting = q.mu.waiting[1:]
		if next.waits {
			next.waits, next.holds = false, true
			q.mu.held++
			next.wake()
		}
	}
}

// permitState is what a connection knows of its ticket.
type permitState uint8

const (
	permitNone     permitState = iota
	permitAwaited              // the ticket is in the queue, or has just got a permit
	permitReserved             // for the session's next run
	permitInUse                // until the core has replied
)

// usePermitLocked decides whether the session may start commands on keys in the run that follows. While others wait,
// a permit lasts for one run.
func (c *Conn) usePermitLocked() {
	permits := &c.server.permits
	isExempt := c.probe || c.child || c.server.memory.connections.Load() <= permits.limit.Load()
	switch {
	case c.mu.permit == permitAwaited:
	case c.mu.permit == permitReserved:
		c.mu.permit = permitInUse
	case isExempt:
		c.mu.session.SetPermit(true)
	default:
		c.mu.session.SetPermit(permits.tryAcquire(&c.ticket))
		c.mu.permit = permitInUse
	}
}

// requestPermitLocked gets a permit for a command that waits for one, once the earlier commands are done.
func (c *Conn) requestPermitLocked() {
	c.settlePermitLocked()
	switch {
	case c.mu.permit == permitReserved, c.mu.permit == permitInUse:
	case !c.mu.session.AwaitsPermit():
		c.releasePermitLocked()
	case c.server.permits.acquire(&c.ticket):
		c.mu.permit = permitReserved
		c.mu.session.SetPermit(true)
	default:
		c.mu.permit = permitAwaited
	}
}

// settlePermitLocked releases a permit whose commands no longer wait for the core.
func (c *Conn) settlePermitLocked() {
	if c.mu.permit == permitInUse && !c.awaitsKeysLocked() {
		c.releasePermitLocked()
	}
}

func (c *Conn) awaitsKeysLocked() bool {
	return c.awaitsRepliesLocked() && c.mu.session.AwaitsKeys() && !c.mu.session.Blocked()
}

func (c *Conn) releasePermitLocked() {
	if c.mu.permit == permitNone {
		return
	}
	c.mu.permit = permitNone
	c.mu.session.SetPermit(false)
	c.server.permits.release(&c.ticket)
}
