package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// Client is a connection to a router, bound to one database. If the connection is lost, the client
// reconnects in the background. All methods are safe for concurrent use.
type Client struct {
	opts    settings
	queue   *queue
	replies *replyBuffer
	keys    *keysBuffer

	off  chan struct{} // closed by TurnOff
	done chan struct{} // closed when run returns

	aborted context.Context // canceled by Abort
	abort   context.CancelFunc

	mu struct {
		sync.Mutex
		started, turnedOff bool
		connected          bool
		connErr            error         // why the last connection or attempt failed
		changed            chan struct{} // closed and replaced by updateState
		unsettled          int           // SendSet calls awaiting a reply
		failures           []error       // first maxFailures SendSet errors since Settle
		failed             int
	}
}

// Dial returns a client that is connected to the router at addr. It combines [New], which describes addr,
// and [Client.Start]. Release the client with [Client.Close].
//
// Dial retries until ctx is done or [Timeout] has passed (10 s by default), and then returns [ErrNoRouter].
// If the router rejects the client, it returns [ErrAuth] or [ErrRefused] immediately. After an error there
// is nothing to close. Once Dial has returned, ctx no longer affects the client.
func Dial(ctx context.Context, addr string, options ...Option) (*Client, error) {
	c := New(addr, options...)
	if c.opts.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.opts.timeout)
		defer cancel()
	}
	if err := c.Start(ctx); err != nil {
		c.Abort()
		return nil, err
	}
	return c, nil
}

// New returns a client for the router whose client port is at addr (host:port). It does not connect until
// [Client.Start] is called.
//
// For a store with three routers, pass a comma-separated list of addresses, or a host name that resolves to
// all of them. The client connects to the first router that is serving. It tries the next one if a router
// refuses the connection, replies LOADING or is silent for 250 ms, and it chooses again whenever the
// connection is lost.
func New(addr string, options ...Option) *Client {
	set := defaultSettings(addr)
	for _, o := range options {
		o(&set)
	}
	c := &Client{
		opts: set, queue: newQueue(set.queueBytes), replies: newReplyBuffer(set.storeBytes), keys: newKeysBuffer(set.storeBytes),
		off: make(chan struct{}), done: make(chan struct{}),
	}
	c.aborted, c.abort = context.WithCancel(context.Background())
	c.mu.changed = make(chan struct{})
	return c
}

// Start begins connecting and blocks until the client is connected. Call it again to wait for a
// reconnection.
//
// If ctx is done first, Start returns [ErrNoRouter] and the client keeps trying in the background, so a
// client may be started before its router. If the router rejects the client, Start returns [ErrAuth] or
// [ErrRefused] immediately. After [Client.TurnOff] it returns [ErrOff].
func (c *Client) Start(ctx context.Context) error {
	c.mu.Lock()
	if c.mu.turnedOff {
		c.mu.Unlock()
		return ErrOff
	}
	if !c.mu.started {
		c.mu.started = true
		c.queue.close(ErrNoRouter)
		go c.run()
	}
	c.mu.Unlock()
	return c.waitConnected(ctx)
}

func (c *Client) waitConnected(ctx context.Context) error {
	for {
		c.mu.Lock()
		connected, connErr, off, changed := c.mu.connected, c.mu.connErr, c.mu.turnedOff, c.mu.changed
		c.mu.Unlock()
		switch {
		case off:
			return ErrOff
		case connected:
			return nil
		case errors.Is(connErr, ErrAuth), errors.Is(connErr, ErrRefused):
			return connErr
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return noRouterError(connErr)
		}
	}
}

func noRouterError(cause error) error {
	if cause == nil {
		return ErrNoRouter
	}
	if errors.Is(cause, ErrNoRouter) {
		return cause
	}
	return fmt.Errorf("%w: %w", ErrNoRouter, cause)
}

// Connected reports whether the client is currently connected to a router.
func (c *Client) Connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.connected
}

// Close shuts the client down gracefully, as [Client.TurnOff] does, and implements [io.Closer]. It returns
// the failures of [Client.SendSet] calls that [Client.Settle] has not reported yet, or nil if there are none.
func (c *Client) Close() error {
	c.TurnOff()
	return c.Settle(background)
}

// TurnOff shuts the client down gracefully. It sends all queued commands, waits for their replies (at most
// [Timeout] each) and closes the connection. The client cannot be restarted, but buffered replies can still
// be collected. TurnOff may be called more than once.
func (c *Client) TurnOff() {
	c.mu.Lock()
	first, started := !c.mu.turnedOff, c.mu.started
	c.mu.turnedOff = true
	c.mu.Unlock()
	if first {
		c.queue.shutdown()
		close(c.off)
		c.updateState(func() {})
	}
	if started {
		<-c.done
	}
}

// Abort is like [Client.TurnOff] but does not wait for the router. Writes that were sent and have no reply
// yet fail with [ErrUnknown], and all other pending calls with [ErrNoRouter].
func (c *Client) Abort() {
	c.abort()
	c.TurnOff()
}

// updateState runs change under c.mu and wakes all goroutines waiting on c.mu.changed.
func (c *Client) updateState(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
}
