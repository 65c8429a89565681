package respserver

import "time"

// A connection that ends in order delivers all its replies. Only the stall timeout or a stop limits that.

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
	}
}

// hasSentAllLocked reports whether closing the socket would cut off no reply. Input that arrives after the close
// makes the kernel reset the connection, and discard what it has not sent. A stop or a failure does not wait for that.
func (c *Conn) hasSentAllLocked() bool {
	return c.isOutboxDone() && (c.mu.session.InputEnded() || c.isCutOff() || c.socket.UnsentBytes() == 0)
}

func (c *Conn) isOutboxDone() bool {
	select {
	case <-c.out.Done():
		return true
	default:
		return false
	}
}
