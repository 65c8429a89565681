package respserver

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// A client that holds buffer memory must make progress, by reading replies or completing its request.
// Otherwise it is disconnected after Config.StallTimeout (a minute), or after
// Config.StallTimeoutUnderPressure (a second) if another client waits for memory that the spool can't
// free. So a stalled client never delays others for long.

// progress tracks a client's progress. Server.stalls guards it.
type progress struct {
	goal  int64 // total bytes transferred that count as progress; 0 = none is required
	since int64 // time of the last progress, in milliseconds since monoOrigin

	moved, movedAt int64 // total bytes transferred, and the time of their last change; 0 = no progress is required
	proxyAcked     int64 // see noteProxyReport
}

// progressDivisor sets the fraction of its buffered bytes that a client must transfer to make progress.
const progressDivisor = 256

// stall describes how long and why a client has been stalled, and the memory that it holds.
type stall struct {
	millis   int64
	reason   string
	requests int64 // bytes; 0 up to exemptBytes
	replies  int   // bytes; 0 up to exemptBytes
	// inTransaction means that the client only holds a large open transaction, which matters only under
	// pressure.
	inTransaction bool
	lacksLogin    bool // so the spool takes none of its input
}

// closeStalled disconnects the clients that have been stalled for too long. now is in milliseconds since
// monoOrigin.
func (s *Server) closeStalled(now int64) {
	routers := s.cfg.Routers()
	s.stalls.Lock()
	defer s.stalls.Unlock()
	late := now-s.stalls.lastCheck > s.cfg.reapInterval.Milliseconds()*3/2
	s.stalls.lastCheck = now
	obstacle, isUrgent := s.requests.findObstacle()
	lacksReplies := false
	holders := map[*Conn]string{} // the stalled clients that hold replies, with their reasons
	for _, c := range s.listMemoryHolders() {
		if late { // the router itself was paused, so no client could make progress
			c.progress.since, c.progress.movedAt = now, now
		}
		c.noteProxyReport(routers)
		st := c.measureStall(now)
		waits := c.checkReplyWait()
		timedOut := st.millis >= s.cfg.StallTimeout.Milliseconds()
		switch stalled := st.millis >= s.cfg.StallTimeoutUnderPressure.Milliseconds(); {
		case timedOut && !st.inTransaction:
			c.close(st.reason)
		case obstacle == &c.account && (timedOut || stalled && (isUrgent || st.lacksLogin)):
			c.close(st.reason + reasonPressure)
		case stalled && st.replies > 0:
			if c.keepsReplyMemory() {
				holders[c] = st.reason
			}
		case waits:
			lacksReplies = true
		}
	}
	s.closeDeadlocked(now)
	if lacksReplies {
		for c, reason := range holders {
			c.close(reason + reasonPressure)
		}
	}
}

// noteProxyReport counts as progress what a client has acknowledged to its follower. The follower's sockets buffer
// megabytes, so a slow client can read for minutes before the leader's socket shows it.
func (c *Conn) noteProxyReport(routers []resp.Router) {
	if n := c.proxy(); n != noProxy && n < len(routers) {
		c.progress.proxyAcked = max(c.progress.proxyAcked, routers[n].LaggingClients[c.addr])
	}
}

// checkReplyWait reports whether unread replies delay the client: they have limited its window since the previous
// call, or it awaits the core while that waits for them. Any of its commands may be queued behind the one that waits.
func (c *Conn) checkReplyWait() bool {
	c.mu.Lock()
	lackedWindow, awaitsCore := c.mu.lackedWindow, c.mu.session.CommandBytes() > 0
	c.mu.lackedWindow = false
	c.mu.Unlock()
	budget, engine := &c.server.replies, c.server.cfg.Engine
	return lackedWindow && budget.isNearlyFull() || awaitsCore && budget.isMostlyLent() && engine.AwaitsMemory()
}

// measureStall updates the client's progress, and returns its current stall.
func (c *Conn) measureStall(now int64) (st stall) {
	c.mu.Lock()
	c.updateChargeLocked()
	unread, unsent := c.out.Pending(), c.hasPartialCommandLocked() && !c.awaitsRouterLocked()
	if c.delaysOutputLocked() || c.awaitsSpoolLocked() {
		unread = 0
	} else if c.mu.finished {
		unread += c.socket.UnsentBytes()
	}
	st.inTransaction = unread == 0 && !unsent && c.countTransactionBytesLocked() > 0 && !c.awaitsRouterLocked()
	st.requests, st.lacksLogin = c.mu.requestCharge.bytes, !c.mu.session.IsAuthenticated()
	if st.replies = c.unreadRepliesLocked(); st.replies <= exemptBytes {
		st.replies = 0
	}
	switch {
	case unread == 0:
		st.reason = reasonStalled
	case c.exceedsSpoolLocked():
		st.reason = reasonSpoolFull
	default:
		st.reason = reasonNotReading
	}
	c.mu.Unlock()
	if unread == 0 && !unsent && !st.inTransaction {
		c.progress = progress{since: now}
		return st
	}
	moved := c.received.Load() + c.out.Written() - int64(c.socket.UnackedBytes()) + c.progress.proxyAcked
	if moved != c.progress.moved {
		c.progress.moved, c.progress.movedAt = moved, now
	}
	if c.progress.goal == 0 || moved >= c.progress.goal {
		inMemory := max(0, unread-c.out.Backlog().Disk)
		more := 1 + (int64(inMemory)+st.requests)/progressDivisor
		c.progress.goal, c.progress.since = moved+more, now
	}
	st.millis = now - max(c.progress.since, c.resumed.Load())
	return st
}

func (c *Conn) hasPartialCommandLocked() bool {
	s, in := c.mu.session, c.mu.spooled
	return s.HasPartialCommand() || in != nil && in.bytes > 0 && !s.Full()
}

// awaitsSpoolLocked reports whether the disk keeps the client from reading, or from sending the rest of its pipeline.
func (c *Conn) awaitsSpoolLocked() bool {
	return c.out.AwaitsDisk() || c.overflows.Load() && c.server.spool.IsFrozen()
}

// awaitsRouterLocked reports whether the client's input is held up by the router, which applies backpressure or
// is short of CPU time. A blocking command is no such reason, because the client has chosen to wait.
func (c *Conn) awaitsRouterLocked() bool {
	return c.throttled.Load() || c.mu.permit == permitAwaited || !c.mu.session.Blocked() && c.socket.UnreadBytes() > 0
}

// enforceReplyLimit enforces the reply budget's hard limit. It disconnects stalled clients first, and
// otherwise those that hold the most.
func (s *Server) enforceReplyLimit() {
	if !s.replies.exceedsHardLimit() || !s.stalls.TryLock() {
		return
	}
	defer s.stalls.Unlock()
	type holder struct {
		*Conn
		rank int
	}
	var list []holder
	for _, c := range s.listMemoryHolders() {
		st := c.measureStall(monoMillis())
		rank := st.replies
		if st.millis > 0 {
			rank += 1 << 40
		}
		if st.replies > 0 {
			list = append(list, holder{c, rank})
		}
	}
	slices.SortFunc(list, func(a, b holder) int { return cmp.Compare(b.rank, a.rank) })
	for _, c := range list {
		if !s.replies.exceedsHardLimit() {
			return
		}
		c.close(reasonLargestHolder)
		c.mu.Lock()
		c.updateChargeLocked()
		c.mu.Unlock()
	}
}
