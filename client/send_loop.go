package client

import (
	"context"
	"time"
)

// run is the client's goroutine. It connects, sends queued commands until the connection fails, and
// reconnects with exponential backoff.
func (c *Client) run() {
	defer close(c.done)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-c.off:
			cancel()
		case <-ctx.Done():
		}
	}()
	for backoff := c.opts.heartbeat; ; {
		rc, err := dial(ctx, &c.opts)
		if err == nil {
			backoff = c.opts.heartbeat
			err = c.serve(rc)
		}
		c.handleConnError(err)
		if !c.sleep(backoff) {
			return
		}
		backoff = min(2*backoff, 4*c.opts.heartbeat)
	}
}

// serve sends batches until the connection fails, or until the client is shut down and the queue is
// drained.
func (c *Client) serve(rc *routerConn) error {
	defer rc.Close()
	defer context.AfterFunc(c.aborted, func() { _ = rc.Close() })()
	c.queue.open()
	c.updateState(func() { c.mu.connected, c.mu.connErr = true, nil })
	heartbeat := time.NewTimer(c.opts.heartbeat)
	defer heartbeat.Stop()
	batch, off := make([]*op, 0, maxBatchOps), c.off
	for {
		batch = c.queue.popBatch(batch[:0])
		if len(batch) > 0 {
			if err := c.sendBatch(rc, batch); err != nil {
				return err
			}
			heartbeat.Reset(c.opts.heartbeat)
			continue
		}
		if off == nil {
			return ErrOff
		}
		select {
		case <-c.queue.wake:
		case <-off:
			off = nil // loop once more to drain ops queued before the shutdown
		case <-heartbeat.C:
			if err := rc.ping(); err != nil {
				return err
			}
			heartbeat.Reset(c.opts.heartbeat)
		}
	}
}

// sendBatch sends one batch and delivers the replies. If the connection failed, it closes the queue before
// it completes any op, so a caller that sees the failure also sees the client as disconnected.
func (c *Client) sendBatch(rc *routerConn, batch []*op) error {
	sent, err := rc.roundTrip(batch)
	var unsent []*op
	if err != nil {
		unsent = c.disconnect(err)
	}
	for _, o := range batch {
		c.queue.finish(o, translateError(o.cmd.Err(), o.write, sent))
	}
	c.failUnsent(unsent, err)
	clear(batch)
	return err
}

// handleConnError fails all queued ops after a lost connection or a failed dial.
func (c *Client) handleConnError(cause error) { c.failUnsent(c.disconnect(cause), cause) }

// disconnect closes the queue and returns the ops that were accepted but not sent.
func (c *Client) disconnect(cause error) []*op {
	unsent := c.queue.close(ErrNoRouter)
	c.updateState(func() { c.mu.connected, c.mu.connErr = false, translateError(cause, false, false) })
	return unsent
}

func (c *Client) failUnsent(unsent []*op, cause error) {
	for _, o := range unsent {
		if o.state.CompareAndSwap(opQueued, opDequeued) {
			c.queue.finish(o, noRouterError(translateError(cause, false, false)))
		} else {
			c.queue.capacity.Release(o.weight)
		}
	}
}

// sleep waits for d before the next connection attempt. It returns false if the client is shut down.
func (c *Client) sleep(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-c.off:
		return false
	case <-t.C:
		return true
	}
}
