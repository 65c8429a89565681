package respserver

// A client that sends a whole pipeline before it reads is deadlocked once the spool takes no more of it. Only a
// disconnection ends that. Any other client may only be pausing, and has the usual minute: one that has read during its
// pipeline, or one that finds the spool filled by others.

const (
	// deadlockMillis is how long such a client may transfer nothing.
	deadlockMillis = 3000
	// maxKernelGrowth is the output that a full socket may still take although its client reads nothing.
	maxKernelGrowth = 8 << 20
)

// closeDeadlocked disconnects the longest of the deadlocked pipelines that fill the spool. Its space may suffice for the
// others. The caller holds Server.stalls.
func (s *Server) closeDeadlocked(now int64) {
	size := s.spool.Size()
	if size == 0 {
		return
	}
	var longest *Conn
	var most, total int64
	for _, c := range s.connections() {
		bytes := c.countDeadlockedBytes(now)
		total += bytes
		if bytes > most {
			longest, most = c, bytes
		}
	}
	if total > size/2 {
		longest.close(reasonSpoolFull)
	}
}

// countDeadlockedBytes returns the connection's part of the spool, or 0 unless it is deadlocked.
func (c *Conn) countDeadlockedBytes(now int64) int64 {
	if isStill := c.progress.moved > 0 && now-c.progress.movedAt >= deadlockMillis; !isStill {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.exceedsSpoolLocked() || c.out.Written()-c.mu.spooled.written > maxKernelGrowth {
		return 0
	}
	return int64(c.mu.spooled.queue.Usage().Disk + c.out.Backlog().Disk)
}

// exceedsSpoolLocked reports whether a client with unread replies has sent more than the spool takes.
func (c *Conn) exceedsSpoolLocked() bool {
	return c.mu.spooled != nil && c.mu.spooled.isStuck() && c.overflows.Load() && c.socket.HasUnreadData()
}
