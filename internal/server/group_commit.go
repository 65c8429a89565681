package server

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// runCommitter runs the group commit loop until the connection ends. It syncs while responses wait for
// durability, and periodically if the session has a sync interval. Any error is a *replica.StoreError and
// closes the connection, which stops the reader.
func (c *connection) runCommitter() error {
	err := c.commitLoop()
	if err != nil {
		c.mu.Lock()
		c.mu.failed = true
		c.released.Broadcast()
		c.mu.Unlock()
		c.out.Close()
	}
	return err
}

func (c *connection) commitLoop() error {
	var interval <-chan time.Time
	for {
		var err error
		select {
		case _, open := <-c.wake:
			switch {
			case open:
				err = c.groupCommit()
			case interval != nil || len(c.syncInterval) > 0: // the next session may not start for a long time
				return c.syncOnce()
			default:
				return nil
			}
		case every := <-c.syncInterval:
			ticker := time.NewTicker(every)
			defer ticker.Stop()
			interval = ticker.C
		case <-interval:
			err = c.syncOnce()
		}
		if err != nil {
			return err
		}
	}
}

// groupCommit syncs until no response waits for durability. Requests are still handled during a sync, and
// all writes applied meanwhile share the next one.
//
// Rejected: delaying each sync by 100-600 µs to grow the group. It saves syncs, but adds as much idle time.
func (c *connection) groupCommit() error {
	for {
		c.mu.Lock()
		needsSync := c.needsSyncLocked()
		c.mu.Unlock()
		if !needsSync {
			return nil
		}
		if err := c.syncOnce(); err != nil {
			return err
		}
	}
}

// syncOnce makes all writes applied so far durable, and releases the responses that waited for them.
func (c *connection) syncOnce() error {
	c.mu.Lock()
	target := c.session.Queue.PendingLSN()
	c.mu.Unlock()
	began := time.Now()
	durable, err := c.s.store.Sync()
	if err != nil {
		return &replica.StoreError{Err: err}
	}
	if durable < target {
		panic(fmt.Sprintf("server: sync returned LSN %d, but LSN %d was applied before it", durable, target))
	}
	took := time.Since(began)
	c.s.metrics.syncs.Observe(took.Seconds())
	if took >= slowSync {
		c.s.log.Warn("slow disk sync", zap.Duration("sync", took), zap.String("data", c.s.cfg.Data))
	}
	c.mu.Lock()
	c.s.durable.Store(max(uint64(durable), c.s.durable.Load()))
	c.releaseLocked()
	c.released.Broadcast()
	syncsAgain := c.needsSyncLocked()
	c.mu.Unlock()
	isLocal := c.s.cfg.Connect != nil // so a flush runs the router's step, and writes its replies
	if isLocal && syncsAgain && took >= link.MinSyncForOverlap {
		go c.out.Flush()
	} else {
		c.out.Flush()
	}
	return nil
}
