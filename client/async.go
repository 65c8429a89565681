package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"
)

var background = context.Background()

// SendSet queues a write of value to key and returns without waiting for the reply. The value is copied. If
// the write fails later, the failure is reported by [Client.Settle] and to the [OnSetFailed] callback.
//
// Errors: [ErrNoRouter], [ErrFull], [ErrOff].
func (c *Client) SendSet(key string, value []byte) error {
	o := &op{
		cmd: redis.NewStatusCmd(background, "set", key, bytes.Clone(value)), write: true,
		weight: int64(len(key)+len(value)) + opOverhead,
		done:   func(err error) { c.finishSet(key, err) },
	}
	c.mu.Lock()
	c.mu.unsettled++
	c.mu.Unlock()
	err := c.queue.push(o)
	if err != nil {
		c.updateState(func() { c.mu.unsettled-- })
	}
	return err
}

// finishSet records the outcome of a SendSet. It runs on the client's goroutine.
func (c *Client) finishSet(key string, err error) {
	c.mu.Lock()
	c.mu.unsettled--
	settled := c.mu.unsettled == 0
	if err != nil {
		c.mu.failed++
		if len(c.mu.failures) < maxFailures {
			c.mu.failures = append(c.mu.failures, fmt.Errorf("key %q: %w", key, err))
		}
	}
	c.mu.Unlock()
	if settled {
		c.updateState(func() {})
	}
	if err != nil && c.opts.onSetFailed != nil {
		c.opts.onSetFailed(key, err)
	}
}

// maxFailures is the number of failed SendSet calls that Settle reports individually.
const maxFailures = 16

// Settle waits until no [Client.SendSet] is awaiting its reply, and returns nil if all of them succeeded.
// Otherwise it returns the failures since the previous Settle, joined into one error: the first 16 in full,
// the rest as a count. If ctx is done first, it returns [ErrCanceled].
func (c *Client) Settle(ctx context.Context) error {
	for {
		c.mu.Lock()
		if c.mu.unsettled == 0 {
			err := c.drainFailuresLocked()
			c.mu.Unlock()
			return err
		}
		changed := c.mu.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return canceled(ctx.Err())
		}
	}
}

func (c *Client) drainFailuresLocked() error {
	list, more := c.mu.failures, c.mu.failed-len(c.mu.failures)
	c.mu.failures, c.mu.failed = nil, 0
	if more > 0 {
		list = append(list, fmt.Errorf("%w: and %d more", Err, more))
	}
	return errors.Join(list...)
}

// SendGet queues a read of key and returns without waiting for the reply. Collect the reply with
// [Client.Wait] or [Client.Get]. A second SendGet of the same key discards an uncollected reply to the
// first.
//
// Errors: [ErrNoRouter], [ErrFull], [ErrOff].
func (c *Client) SendGet(key string) error {
	return c.replies.request(key, func(token uint64) error {
		cmd := redis.NewStringCmd(background, "get", key)
		return c.queue.push(&op{
			cmd: cmd, weight: int64(len(key)) + opOverhead,
			done: func(err error) {
				value, _ := cmd.Bytes()
				c.replies.deliver(key, token, value, err)
			},
		})
	})
}

// Get removes the reply to an earlier [Client.SendGet] from the client's reply buffer and returns it. It
// never contacts the router and never blocks. To read a key in one call, use [Client.Fetch].
//
// Get returns [ErrNotArrived] if the key was not requested, or if the reply is still pending or was already
// collected. It returns [ErrFull] if the reply did not fit in the buffer. Any other error is the outcome of
// the read, such as [ErrNoKey], [ErrNoServer], or [ErrNoRouter] if the connection failed first.
func (c *Client) Get(key string) ([]byte, error) { return c.replies.collect(key) }

// Contains reports whether the reply buffer holds a value for key, that is, whether [Client.Get] would
// succeed. It does not check whether the key exists in the store.
func (c *Client) Contains(key string) bool { return c.replies.contains(key) }

// Wait blocks until the reply to the latest [Client.SendGet] of key arrives, then collects it as
// [Client.Get] does. It returns [ErrNotArrived] immediately if there is no such request, and [ErrCanceled]
// if ctx is done first.
func (c *Client) Wait(ctx context.Context, key string) ([]byte, error) {
	if err := c.replies.wait(ctx, key); err != nil {
		return nil, err
	}
	return c.replies.collect(key)
}

// SendGetKeys queues a request for the keys of the client's database. Collect the reply with
// [Client.WaitKeys] or [Client.Keys]. The reply omits keys whose replicas are all down; [Client.List]
// returns an error instead.
//
// Errors: [ErrNoRouter], [ErrFull], [ErrOff].
func (c *Client) SendGetKeys() error {
	return c.keys.request(func(token uint64) error {
		cmd := redis.NewCmd(background, "ds", "keys")
		return c.queue.push(&op{
			cmd: cmd, weight: opOverhead,
			done: func(err error) {
				var seen Keys
				if err == nil {
					seen, err = ParseKeys(cmd.Val())
				}
				c.keys.deliver(token, seen.Keys, err)
			},
		})
	})
}

// Keys removes the reply to [Client.SendGetKeys] from the reply buffer and returns it, without blocking.
// The result is empty if the reply is still pending, was already collected, or was an error. Use
// [Client.WaitKeys] to tell these cases apart.
func (c *Client) Keys() []string {
	keys, _ := c.keys.collect()
	return keys
}

// WaitKeys blocks until the reply to [Client.SendGetKeys] arrives, then collects it. It returns
// [ErrNotArrived] immediately if there is no such request, and [ErrCanceled] if ctx is done first.
func (c *Client) WaitKeys(ctx context.Context) ([]string, error) {
	if err := c.keys.wait(ctx); err != nil {
		return nil, err
	}
	return c.keys.collect()
}
