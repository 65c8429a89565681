package respserver

import "time"

const (
	watchInterval = time.Second
	shrinkAfter   = 5 // seconds without a read, until a connection gives its buffers back
)

// watch looks after the connections: clients that stand still, that hold too much, that are idle.
func (s *Server) watch() {
	t := time.NewTicker(s.cfg.watch)
	defer t.Stop()
	for {
		select {
		case <-s.done:
			return
		case now := <-t.C:
			s.look(now.Unix())
			s.closeStalled(millis())
		}
	}
}

func (s *Server) look(now int64) {
	timeout := s.settings.timeout()
	for _, c := range s.list() {
		c.look(now, timeout)
	}
	s.lookAtPace(now - s.clock.Load())
	s.clock.Store(now)
}

// look is called by one goroutine at a time; timeout is in seconds, 0 = none.
func (c *Conn) look(now, timeout int64) {
	idle := now - c.active.Load()
	if !c.mu.TryLock() {
		return // busy, hence not idle
	}
	if c.mu.session.Waits() || c.out.Pending() > 0 || c.held.Load() {
		c.servedAt = now // an answer that takes long, or is taken slowly, makes nobody idle
	}
	if idle >= shrinkAfter {
		c.mu.session.Shrink()
		c.idleLocked()
	}
	c.mu.Unlock()
	if timeout > 0 && min(idle, now-c.servedAt) > timeout {
		c.close(reasonIdle)
	}
}
