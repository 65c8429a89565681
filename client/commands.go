package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// Set writes value to key and returns nil once the store has acknowledged the write. It clears any TTL that
// the key had. Read the value back with [Client.Fetch].
//
// [ErrUnknown] means that the write may or may not have been applied. After any other error, such as
// [ErrNoServer], [ErrBusy], [ErrRefused] or [ErrNoRouter], nothing was written.
func (c *Client) Set(ctx context.Context, key string, value []byte) error {
	// Copy the value: the connection may still be reading it after ctx is done and Set has returned.
	cmd := redis.NewStatusCmd(background, "set", key, bytes.Clone(value))
	return c.call(ctx, cmd, true, len(key)+len(value))
}

// SetWithTTL is like [Client.Set], but the key expires after ttl, rounded up to a millisecond. A ttl of 0
// means that the key never expires. A negative ttl fails with [ErrRefused].
func (c *Client) SetWithTTL(ctx context.Context, key string, value []byte, ttl time.Duration) error {
	_, err := c.callSet(ctx, ttl, "set", key, bytes.Clone(value))
	return err
}

// Fetch reads key from the store and returns its value, like Redis' GET. It returns [ErrNoKey] if the key
// does not exist.
//
// Other errors include [ErrNoServer], [ErrBusy] and [ErrNoRouter].
func (c *Client) Fetch(ctx context.Context, key string) ([]byte, error) {
	cmd := redis.NewStringCmd(background, "get", key)
	if err := c.call(ctx, cmd, false, len(key)); err != nil {
		return nil, err
	}
	return cmd.Bytes()
}

// Delete removes key and reports whether it existed. Errors are as for [Client.Set].
func (c *Client) Delete(ctx context.Context, key string) (bool, error) {
	cmd := redis.NewIntCmd(background, "del", key)
	if err := c.call(ctx, cmd, true, len(key)); err != nil {
		return false, err
	}
	return cmd.Val() > 0, nil
}

// listPageSize is the COUNT of each SCAN that List sends.
const listPageSize = 1000

// List returns every key of the client's database, in no particular order. It never returns a partial
// result: if all replicas of some keys are down, it fails with [ErrNoServer]. A key that is created or
// deleted during the call may or may not be included.
func (c *Client) List(ctx context.Context) ([]string, error) {
	keys := []string{}
	for cursor := uint64(0); ; {
		cmd := redis.NewScanCmd(background, nil, "scan", cursor, "count", listPageSize)
		if err := c.call(ctx, cmd, false, 0); err != nil {
			return nil, err
		}
		page, next := cmd.Val()
		keys = append(keys, page...)
		if cursor = next; cursor == 0 {
			return keys, nil
		}
	}
}

// Do sends an arbitrary command and returns the reply as go-redis decodes it: a string, int64, nil, []any
// or map[any]any.
//
// A nil reply is not an error. For example, SET with NX returns (nil, nil) if the key exists, although
// nothing was written and no lock was acquired. For locks, prefer [Client.SetIfAbsent], [Client.SetIfEqual]
// and [Client.DeleteIfEqual], which return a bool.
//
// Do not send blocking commands such as BRPOP. All calls share one connection, so they would wait behind it,
// and fail with it after the [Timeout].
//
// Do treats every command as a write: it is never retried, and the error is [ErrUnknown] if the reply is
// lost.
func (c *Client) Do(ctx context.Context, args ...any) (any, error) {
	cmd := redis.NewCmd(background, args...)
	err := c.call(ctx, cmd, true, argBytes(args))
	if errors.Is(err, ErrNoKey) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return cmd.Val(), nil
}

func argBytes(args []any) int {
	n := 0
	for _, a := range args {
		switch a := a.(type) {
		case string:
			n += len(a)
		case []byte:
			n += len(a)
		}
	}
	return n
}

// call queues cmd behind all earlier commands and waits for its reply. size is the payload in bytes, which
// counts against QueueBytes.
func (c *Client) call(ctx context.Context, cmd redis.Cmder, write bool, size int) error {
	replied := make(chan error, 1)
	o := &op{
		cmd: cmd, write: write, weight: int64(size) + opOverhead,
		done: func(err error) { replied <- err },
	}
	if err := c.queue.pushWait(ctx, o); err != nil {
		return err
	}
	select {
	case err := <-replied:
		return err
	case <-ctx.Done():
	}
	if o.state.CompareAndSwap(opQueued, opCanceled) || !write {
		return canceled(ctx.Err())
	}
	return fmt.Errorf("%w: %w", ErrUnknown, canceled(ctx.Err()))
}

func canceled(err error) error { return fmt.Errorf("%w: %w", ErrCanceled, err) }
