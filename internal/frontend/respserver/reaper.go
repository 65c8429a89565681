package respserver

import (
	"time"

	"github.com/distributedstorage/ds/internal/sys/cadence"
)

const (
	defaultReapInterval = time.Second
	shrinkAfter         = 5 // idle seconds after which a connection releases its buffers
)

// runReaper periodically closes stalled and idle connections, shrinks buffers and caches, and checks the archive.
func (s *Server) runReaper() {
	for {
		select {
		case <-s.done:
			return
		case now := <-cadence.After(s.cfg.reapInterval):
			s.reapIdle(now.Unix())
			s.closeStalled(monoMillis())
			s.fitTables()
			s.CheckArchive()
		}
	}
}

func (s *Server) reapIdle(now int64) {
	timeout := s.Settings().IdleSeconds
	for _, c := range s.connections() {
		c.checkIdle(now, timeout)
	}
	s.sampleThroughput(now - s.clock.Load())
	s.clock.Store(now)
}

// checkIdle closes the connection if it has been idle for longer than timeout seconds (0 = never). Only one
// goroutine may call it at a time.
func (c *Conn) checkIdle(now, timeout int64) {
	idle := now - c.active.Load()
	if !c.mu.TryLock() {
		return // busy, hence not idle
	}
	if c.mu.session.Waiting() || c.out.Pending() > 0 || c.throttled.Load() || c.mu.jobs.Len() > 0 || c.mu.finished {
		c.servedAt = now // waiting for a reply, reading it slowly, or starting a job is not idleness
	}
	if c.mu.finished || c.mu.spooled != nil || c.mu.spooledTx != nil || c.overflows.Load() {
		c.socket.Wake() // no event reports that the kernel has sent the last reply, or that the spool is frozen
	}
	if idle >= shrinkAfter {
		c.mu.session.Shrink()
		c.releaseIdleChargeLocked()
	}
	c.mu.Unlock()
	if timeout > 0 && min(idle, now-c.servedAt) > timeout {
		c.close(reasonIdle)
	}
}
