package respserver

import "time"

// A connection that ends in order delivers all its replies. Only the stall timeout or a stop limits that.

// LingerTimeout is how long a stop keeps a half-closed connection open, unless its client closes first. A closed socket
// answers the next command with a reset. A busy client then drops the replies that it has not read, and resends their
// commands.
const LingerTimeout = 250 * time.Millisecond

// lingerState is the progress of that wait. It only advances, so a connection has at most one timer.
type lingerState uint8

const (
	lingerNone    lingerState = iota // no stop has reached the connection
	lingerPlanned                    // the last reply has yet to be written
	lingerRunning                    // the connection is half-closed
	lingerExpired
)

// planLingerLocked is a part of each stop. A client that has ended the connection itself expects no further reply,
// and the router's own clients resend nothing.
func (c *Conn) planLingerLocked() {
	isInternal := c.child || c.probe
	if c.mu.linger == lingerNone && !c.mu.finished && !isInternal {
		c.mu.linger = lingerPlanned
	}
}

func (c *Conn) startLingerLocked() {
	c.mu.linger = lingerRunning
	time.AfterFunc(LingerTimeout, func() {
		c.mu.Lock()
		c.mu.linger = lingerExpired
		c.mu.Unlock()
		c.socket.Wake()
	})
}

// lingersLocked reports whether a stop waits for the client to close the connection.
func (c *Conn) lingersLocked() bool {
	return (c.mu.linger == lingerPlanned || c.mu.linger == lingerRunning) && !c.mu.session.InputEnded()
}

// finishLocked ends the output of a closing session, behind its last reply. It may be called again.
func (c *Conn) finishLocked() {
	if !c.mu.finished {
		c.collectLocked()
		c.mu.jobs.BeginClose(0)
		if c.awaitsVerdictLocked() {
			return
		}
		c.mu.finished = true
		c.server.gate.submit(c)
		c.out.Finish()
	}
	if c.isCutOff() && !c.mu.hasDeadline {
		c.mu.hasDeadline = true
		_ = c.socket.SetWriteDeadline(time.Now().Add(c.server.cfg.FinishTimeout))
	}
	if c.isOutboxDone() && !c.hasSentAllLocked() {
		c.socket.CloseWrite() // the client may wait for the end before it closes
		if c.mu.linger == lingerPlanned {
			c.startLingerLocked()
		}
	}
}

// hasSentAllLocked reports whether closing the socket would cut off no reply. Input that arrives after the close
// makes the kernel reset the connection, and discard what it has not sent. A failure does not wait for that, and a
// stop only lingers.
func (c *Conn) hasSentAllLocked() bool {
	if !c.isOutboxDone() || c.lingersLocked() {
		return false
	}
	return c.mu.session.InputEnded() || c.isCutOff() || c.socket.UnsentBytes() == 0
}

func (c *Conn) isOutboxDone() bool {
	select {
	case <-c.out.Done():
		return true
	default:
		return false
	}
}
