package migrate

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

// keepaliveInterval is below the smallest timeout setting of a Redis, one second.
const keepaliveInterval = 400 * time.Millisecond

// conn is a pipelining connection. One goroutine reads at all times, so invalidation messages never pile up
// in the server. Another one pings while the connection is idle, and closes it when the server stays silent.
type conn struct {
	socket   net.Conn
	name     string        // for errors: "the source at host:port"
	hello    reply         // the reply to HELLO; an error if the server speaks RESP2 only
	changes  changeSet     // filled by invalidation messages
	timeout  *atomic.Int64 // the longest silence while a reply is due, in nanoseconds
	activity atomic.Int64  // when bytes last moved, as time since opened
	opened   time.Time

	pipelineMu sync.Mutex    // held from sending a pipeline until its last reply
	replied    chan []reply  // the replies of the current pipeline
	closed     chan struct{} // closed after mu.err is set
	wg         sync.WaitGroup
	mu         struct {
		sync.Mutex
		due     int // replies of the current pipeline; 0: none is in flight
		replies []reply
		err     error
	}
}

// dial connects and authenticates. The connection ends with the context.
func (m *Migration) dial(ctx context.Context, e Endpoint, s *side) (*conn, error) {
	attempt, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	c, err := endpoint.Connect(attempt, e.Addr, e.TLS, func(_ context.Context, socket net.Conn) (*conn, error) {
		c := &conn{
			socket: socket, name: s.name + " at " + e.Addr, timeout: &m.replyTimeout, opened: time.Now(),
			replied: make(chan []reply, 1), closed: make(chan struct{}),
		}
		c.wg.Go(c.readLoop)
		c.wg.Go(func() { c.superviseLoop(ctx) })
		if err := c.authenticate(e, s, s == storeSide && m.store.anySize); err != nil {
			c.close()
			return nil, err
		}
		return c, nil
	})
	if failure, ok := errors.AsType[*endpoint.Error](err); ok {
		return nil, e.explainDial(s, failure, m.cfg.Timeout)
	}
	return c, err
}

func (c *conn) authenticate(e Endpoint, s *side, anySize bool) error {
	var p pipeline
	if e.Password == "" {
		p.add("HELLO", "3")
	} else {
		p.add("HELLO", "3", "AUTH", cmp.Or(e.User, "default"), e.Password)
	}
	replies, err := c.do(&p)
	if err != nil {
		return err
	}
	c.hello = replies[0]
	login := c.hello
	if login.hasCode("ERR", "NOPROTO", "NOAUTH") { // Redis 5, or a proxy. Its error may quote the password.
		if replies, err = c.do(new(pipeline).add(e.loginCommand()...)); err != nil {
			return err
		}
		login = replies[0]
	}
	if login.isError() {
		code, _, _ := strings.Cut(login.text, " ")
		if code == "DENIED" { // protected mode
			return loginError{c.refusalError("the connection", login)}
		}
		return loginError{fmt.Errorf("%s refuses the login (%s): %s", c.name, code, s.password)}
	}
	// All are optional. NO-TOUCH keeps the migration's reads out of the eviction statistics.
	options := new(pipeline).add("CLIENT", "SETNAME", "dsctl").add("CLIENT", "NO-TOUCH", "ON")
	if s == storeSide {
		options.add("DS", "ANYSLOT") // for a store with --cluster
	}
	if anySize {
		options.add("DS", "ANYSIZE")
	}
	_, err = c.do(options)
	return err
}

// do sends a pipeline and returns one reply for each command. A transient error reply fails the whole call;
// other error replies are left to the caller.
func (c *conn) do(p *pipeline) ([]reply, error) {
	if p.commands == 0 {
		return nil, nil
	}
	c.pipelineMu.Lock()
	defer c.pipelineMu.Unlock()
	replies, err := c.exchange(p)
	for _, r := range replies {
		if r.isTransient() {
			return nil, transientError{fmt.Errorf("%s replied with %s", c.name, r.text)}
		}
	}
	return replies, err
}

func (c *conn) exchange(p *pipeline) ([]reply, error) {
	c.markActivity()
	c.mu.Lock()
	c.mu.due, c.mu.replies = p.commands, make([]reply, 0, p.commands)
	c.mu.Unlock()
	for rest := p.buf; len(rest) > 0; c.markActivity() {
		n, err := c.socket.Write(rest[:min(len(rest), 64<<10)])
		if err != nil {
			c.fail(err)
			break
		}
		rest = rest[n:]
	}
	select {
	case replies := <-c.replied:
		return replies, nil
	case <-c.closed:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case replies := <-c.replied: // an error reply may explain why the server hung up
		return replies, nil
	default:
		return nil, transientError{fmt.Errorf("the connection to %s failed: %w", c.name, c.mu.err)}
	}
}

// refusalError returns the error for a reply that refuses an operation.
func (c *conn) refusalError(operation string, r reply) error {
	return fmt.Errorf("%s refuses %s: %s", c.name, operation, r.text)
}

func (c *conn) markActivity() { c.activity.Store(int64(time.Since(c.opened))) }

// Read implements io.Reader for readLoop.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.socket.Read(p)
	c.markActivity()
	return n, err
}

func (c *conn) readLoop() {
	in := bufio.NewReaderSize(c, 64<<10)
	for {
		r, err := readReply(in, 0)
		if err == nil && r.kind == '>' {
			c.changes.addInvalidation(r)
		} else if err == nil {
			err = c.deliver(r)
		}
		if err != nil {
			c.fail(err)
			return
		}
	}
}

func (c *conn) deliver(r reply) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.err != nil {
		return c.mu.err
	} else if c.mu.due == 0 && r.isError() { // a server that rejects a connection sends an unsolicited error
		return errors.New(r.text)
	} else if c.mu.due == 0 {
		return errProtocol
	}
	if c.mu.replies = append(c.mu.replies, r); len(c.mu.replies) == c.mu.due {
		c.replied <- c.mu.replies
		c.mu.due, c.mu.replies = 0, nil
	}
	return nil
}

func (c *conn) superviseLoop(ctx context.Context) {
	tick := time.NewTicker(keepaliveInterval / 4)
	defer tick.Stop()
	lastPing := time.Now()
	for {
		select {
		case <-c.closed:
			return
		case <-ctx.Done():
			c.fail(ctx.Err())
			return
		case <-tick.C:
		}
		c.mu.Lock()
		waiting := c.mu.due > 0
		c.mu.Unlock()
		silence, timeout := time.Since(c.opened)-time.Duration(c.activity.Load()), time.Duration(c.timeout.Load())
		if waiting && silence > timeout {
			c.fail(fmt.Errorf("no reply within %s (--timeout)", timeout))
		} else if time.Since(lastPing) > keepaliveInterval && c.pipelineMu.TryLock() {
			lastPing = time.Now()
			c.wg.Go(func() {
				defer c.pipelineMu.Unlock()
				_, _ = c.exchange(new(pipeline).add("PING"))
			})
		}
	}
}

// fail closes the connection. Only the first cause is kept.
func (c *conn) fail(cause error) {
	c.mu.Lock()
	first := c.mu.err == nil
	if first {
		c.mu.err = cause
		close(c.closed)
	}
	c.mu.Unlock()
	if first {
		_ = c.socket.SetDeadline(time.Now()) // unblocks a write, which a TLS connection's Close waits for
		_ = c.socket.Close()
	}
}

// close ends the connection and waits for its goroutines.
func (c *conn) close() {
	c.fail(net.ErrClosed)
	c.wg.Wait()
}

// Close implements io.Closer for endpoint.Connect.
func (c *conn) Close() error {
	c.close()
	return nil
}
