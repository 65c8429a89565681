package respserver

import "github.com/distributedstorage/ds/internal/transport/netpoll"

// Gather implements netpoll.Handler: it reads what the client has sent, or goes on with what was
// received before.
func (c *Conn) Gather(t *netpoll.Batch) {
	if c.resume {
		c.server.gate.arrived(c) // a paused command came long ago
		c.mu.Lock()
		c.deliverLocked()
		t.Inputs = c.mu.session.Resume(t.Inputs)
		c.gatheredLocked()
		return
	}
	b, err := t.Read(c.socket)
	if len(b) > 0 {
		c.server.gate.arrived(c)
		c.active.Store(c.server.seconds())
		c.received.Add(int64(len(b)))
		c.server.stats.in.Add(int64(len(b)))
		c.mu.Lock()
		c.deliverLocked()
		if c.ahead {
			c.mu.session.Keep(b)
		} else {
			c.windowLocked()
			t.Inputs = c.mu.session.Feed(b, t.Inputs)
		}
		c.gatheredLocked()
	} else if err != netpoll.ErrAgain {
		c.endInput()
	}
}

func (c *Conn) gatheredLocked() {
	c.collectLocked()
	c.publishLocked()
	c.mu.Unlock()
	c.server.enforceReplyLimit()
}

// endInput takes the end of what the client sends, which need not be the end of the connection:
// what has arrived is executed, and answered while the client listens.
func (c *Conn) endInput() {
	c.mu.Lock()
	c.mu.ended = true
	c.mu.session.End()
	c.mu.Unlock()
}

// Settle implements netpoll.Handler.
func (c *Conn) Settle() netpoll.Next {
	c.server.Deliver() // what the session has posted
	if c.out.Pending() > 0 && c.server.gate.pass(c) {
		c.out.Flush() // what the session could answer by itself
	}
	c.waiting.Store(true) // before looking, so that no change is missed
	next := c.judge()
	if next == netpoll.End {
		c.end()
	} else if next != netpoll.Wait && !c.ahead {
		c.waiting.Store(false)
	}
	return next
}

// judge tells what is next, and how.
func (c *Conn) judge() netpoll.Next {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.mu.session
	c.settleLocked()
	untaken := c.out.Pending() + s.Behind()
	full := int64(untaken) > min(int64(c.server.cfg.PauseOutput), c.server.answers.share())
	if !full {
		c.widenLocked()
	}
	c.ahead, c.resume = false, false
	switch {
	case c.cut.Load():
		return netpoll.End
	case s.Closing():
		return c.closingLocked()
	case full && !s.Midway() && c.mayReadAheadLocked():
		c.ahead = true
		return netpoll.Read
	case full && !s.Midway() && (c.mu.ended || untaken > c.server.cfg.MaxOutput/2):
		return netpoll.Wait
	case s.Runnable():
		c.resume = true
		return netpoll.Again
	case s.Full(), c.mu.ended:
		return netpoll.Wait
	}
	admitted := c.server.budget.admits(c, c.mu.charged)
	if before := c.held.Swap(!admitted); !admitted {
		return netpoll.Wait
	} else if before {
		c.resumed.Store(millis())
	}
	return netpoll.Read
}

// closingLocked ends the connection once everything is written. The socket is closed then, of which
// the loop is told.
func (c *Conn) closingLocked() netpoll.Next {
	select {
	case <-c.out.Done():
		return netpoll.End
	default:
		c.finishLocked()
		return netpoll.Wait
	}
}

// mayReadAheadLocked reports whether more requests may be kept, not executed, until the client has
// taken its answers. Many clients send all they have before they read. Past the bounds of requests,
// those of answers are made use of.
func (c *Conn) mayReadAheadLocked() bool {
	return !c.mu.ended && c.mu.session.Holds() < c.server.cfg.ReadAhead && c.server.budget.half()
}
