package journal

import (
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/coord/rows"
)

// ExpiryClock is a rows.ReportedTime on this machine's monotonic clock. It is safe for concurrent use, and
// never waits for the disk.
type ExpiryClock struct {
	mu   sync.Mutex
	time rows.ReportedTime
}

// Observe records a router's reading of the expiry time, in Unix milliseconds.
func (c *ExpiryClock) Observe(router int, leads bool, expiry int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Since(monoOrigin).Milliseconds(); leads {
		c.time.ObserveLeader(router, expiry, now)
	} else {
		c.time.ObserveFollower(expiry, now)
	}
}

// Now returns the expiry time in Unix milliseconds, or 0 if no router has reported it.
func (c *ExpiryClock) Now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.time.Expiry(time.Since(monoOrigin).Milliseconds())
}
