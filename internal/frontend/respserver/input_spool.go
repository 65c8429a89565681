package respserver

import (
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
	"github.com/distributedstorage/ds/internal/transport/spool"
)

// spooledInput extends the kernel's receive buffer of a connection that gets no memory for its input: the rest of a
// command while the request budget is full, or of a pipeline whose client does not read yet. While it exists, all input
// passes through it. The connection's lock guards it.
type spooledInput struct {
	spoolUser
	queue   *spool.Queue
	framer  *resp.Framer
	bytes   int         // in the queue, or loaded from it
	ended   bool        // the socket has no more input
	isFull  atomic.Bool // the socket is not read until the queue has freed its memory
	written int64       // the position of the output at the start

	loading bool
	loaded  []byte // bytes from the queue that the request budget has admitted
}

// IsDue spares the input of a client that is ahead of a busy router.
func (in *spooledInput) IsDue(waited time.Duration) bool {
	return in.isFull.Load() || waited >= spool.Delay && !in.conn.socket.HasUnreadData()
}

// isStuck reports whether the disk does not take the input that it must.
func (in *spooledInput) isStuck() bool {
	return in.isFull.Load() && (in.queue.Usage().Refused || in.conn.server.spool.IsFrozen())
}

// awaitsClient reports whether the session's current command is still arriving, and not too long to run.
func (in *spooledInput) awaitsClient() bool {
	isIncomplete := in.framer.CountRest() == 0 && (in.framer.ExpectsMore() || in.bytes == 0)
	limits := &in.conn.server.cfg.Limits
	return isIncomplete && !in.ended && in.bytes <= max(limits.MaxCommand, limits.MaxLongCommand())
}

// hasSpooledCommandsLocked reports whether spooled input waits for the router.
func (c *Conn) hasSpooledCommandsLocked() bool {
	return c.mu.spooled != nil && !c.mu.spooled.awaitsClient()
}

func (c *Conn) openSpoolLocked() {
	if c.mu.spooled == nil {
		in := &spooledInput{spoolUser: spoolUser{c}, framer: c.mu.session.NewFramer(), written: c.out.Written()}
		in.queue = c.server.spool.NewQueue(in)
		c.mu.spooled = in
	}
}

// closeSpoolLocked drops any spooled input.
func (c *Conn) closeSpoolLocked() {
	in := c.mu.spooled
	if in == nil {
		return
	}
	c.mu.spooled = nil
	in.queue.Close()
	if in.ended {
		c.mu.session.End()
	}
}

// settleSpoolLocked drops input that can no longer run, and decides whether the spool takes more.
func (c *Conn) settleSpoolLocked() {
	if !c.mu.session.HasTakenChunks() {
		c.dropSpooledTransactionLocked()
	}
	in := c.mu.spooled
	if in == nil {
		return
	}
	isCutShort := in.ended && in.framer.CountRest() == 0 && in.framer.ExpectsMore()
	if c.mu.session.Quitting() || isCutShort {
		c.closeSpoolLocked()
		return
	}
	exempt := c.server.memory.capExemption(exemptBytes)
	isFull := !c.server.requests.mayHoldForSpool(int64(in.queue.Usage().Memory), int64(exempt))
	wasFull := in.isFull.Swap(isFull)
	if isFull && !wasFull {
		c.server.spool.Wake()
	}
}

// maySpoolLocked reports whether the socket may be read into the spool.
func (c *Conn) maySpoolLocked() bool {
	if in := c.mu.spooled; in != nil {
		return !in.ended && !in.isFull.Load()
	}
	return c.mu.session.IsAuthenticated()
}

// spoolLocked adds input, and reports whether the session has taken some. A command that the input completes runs in
// the same turn, because the turns of a busy loop are far apart.
func (c *Conn) spoolLocked(t *netpoll.Batch, b []byte, m move) bool {
	in := c.mu.spooled
	in.framer.Scan(b)
	in.queue.Append(b)
	in.bytes += len(b)
	if m != moveFeed || in.awaitsClient() {
		return false
	}
	c.planFeedLocked()
	return c.unspoolLocked(t)
}

// endInputLocked ends the session's input, behind any that is spooled.
func (c *Conn) endInputLocked() {
	if in := c.mu.spooled; in != nil && in.bytes > 0 {
		in.ended = true
		c.mu.session.HangUp()
		return
	}
	c.closeSpoolLocked()
	c.mu.session.End()
}

// describeInputLocked returns the facts from which the request budget decides.
func (c *Conn) describeInputLocked() nextInput {
	s, in := c.mu.session, c.mu.spooled
	isMoving, isStuck := c.inspectSpooledTransactionLocked()
	next := nextInput{awaitsRouter: c.awaitsRepliesLocked() || isMoving, isStuck: isStuck}
	switch {
	case isStuck: // its transaction stays in memory, and may grow only during a turn
	case in == nil:
		next.spools = s.IsAuthenticated()
	case in.awaitsClient():
		next.isStuck = in.isStuck()
		next.spools = !next.isStuck
	default:
		next.arrived = in.framer.CountRest()
	}
	return next
}

// planFeedLocked returns the move of a session that wants input. If that is a wait, the request budget or the spool wakes
// the connection later.
func (c *Conn) planFeedLocked() move {
	in, next := c.mu.spooled, c.describeInputLocked()
	if in != nil && in.loaded != nil {
		return moveUnspool
	}
	if in != nil && in.loading {
		return moveWait
	}
	exempt := c.mu.requestCharge.bytes == 0
	admitted := exempt || c.server.requests.mayRead(&c.account, next)
	isSpooled := in != nil && in.bytes > 0
	switch {
	case admitted && !isSpooled:
		c.closeSpoolLocked()
		return moveFeed
	case admitted && !next.spools:
		return c.loadLocked(in)
	case !isSpooled && next.awaitsRouter:
		return moveWait
	case next.arrived == 0 && c.maySpoolLocked():
		return moveSpool
	}
	return moveWait
}

// A session gets as much spooled input at a time as from its socket, or during its turn more of one argument.
const usualLoadBytes, maxLoadBytes = 64 << 10, 1 << 20

// loadLocked makes the first spooled bytes ready for the session. Another goroutine reads those on disk.
func (c *Conn) loadLocked(in *spooledInput) move {
	n := c.server.memory.capExemption(usualLoadBytes)
	if c.server.requests.hasTurn(&c.account) {
		n = max(usualLoadBytes, min(c.mu.session.CountMissingBytes(), maxLoadBytes))
	}
	b := in.queue.TakeFromMemory(make([]byte, 0, min(n, in.bytes)))
	if len(b) < cap(b) {
		in.loading = true
		go c.loadFromDisk(in, b)
		return moveWait
	}
	in.loaded = b
	return moveUnspool
}

func (c *Conn) loadFromDisk(in *spooledInput, b []byte) {
	filled := [][]byte{b}
	err := in.queue.Take(filled)
	c.mu.Lock()
	defer c.mu.Unlock()
	in.loading, in.loaded = false, filled[0]
	if err != nil && c.mu.spooled == in {
		c.close(reasonSpoolFailed)
	}
	c.socket.Wake()
}

// unspoolLocked feeds the loaded bytes to the session, and reports whether there were any.
func (c *Conn) unspoolLocked(t *netpoll.Batch) bool {
	in := c.mu.spooled
	if in == nil || in.loaded == nil {
		return false
	}
	c.feedLocked(t, in.loaded)
	in.framer.Take(len(in.loaded))
	in.bytes -= len(in.loaded)
	in.loaded = nil
	if in.bytes == 0 {
		c.closeSpoolLocked()
	}
	return true
}
