package client

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// SetIfAbsent writes value only if key does not exist, and reports whether it did. The key expires after
// expiry, rounded up to a millisecond; 0 means never. Errors are as for [Client.Set].
//
// To acquire a lock, pass a unique token as the value. After [ErrUnknown] the lock may be held;
// [Client.DeleteIfEqual] with the same token releases it safely.
func (c *Client) SetIfAbsent(ctx context.Context, key string, value []byte, expiry time.Duration) (bool, error) {
	return c.callSet(ctx, expiry, "set", key, bytes.Clone(value), "nx")
}

// SetIfEqual is a compare-and-set: it writes value only if the current value of key equals is, and reports
// whether it did. Use it to extend a lock. Expiry and errors are as for [Client.SetIfAbsent].
func (c *Client) SetIfEqual(ctx context.Context, key string, is, value []byte, expiry time.Duration) (bool, error) {
	return c.callSet(ctx, expiry, "set", key, bytes.Clone(value), "ifeq", bytes.Clone(is))
}

// callSet sends the SET command in args, with PX unless expiry is 0, and reports whether it wrote the key.
func (c *Client) callSet(ctx context.Context, expiry time.Duration, args ...any) (bool, error) {
	if expiry != 0 {
		millis := expiry.Milliseconds()
		if expiry%time.Millisecond > 0 { // round up after dividing, which cannot overflow
			millis++
		}
		args = append(args, "px", millis)
	}
	err := c.call(ctx, redis.NewStatusCmd(background, args...), true, argBytes(args))
	if errors.Is(err, ErrNoKey) { // nil reply: the condition did not hold
		return false, nil
	}
	return err == nil, err
}

// DeleteIfEqual deletes key only if its current value equals is, and reports whether it did. Use it to
// release a lock, so that only the holder of the token can do so. Errors are as for [Client.Set].
func (c *Client) DeleteIfEqual(ctx context.Context, key string, is []byte) (bool, error) {
	cmd := redis.NewIntCmd(background, "delifeq", key, bytes.Clone(is))
	err := c.call(ctx, cmd, true, len(key)+len(is))
	return cmd.Val() > 0, err
}
