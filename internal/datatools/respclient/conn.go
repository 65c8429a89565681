package respclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	// keepaliveInterval is well below one second, the minimum of a server's "timeout" setting.
	keepaliveInterval = 300 * time.Millisecond
	// silenceTick is the unit in which silence is counted. A stall of this process counts as one tick.
	silenceTick = 100 * time.Millisecond
	writeBytes  = 64 << 10
)

// Conn is a pipelining connection. One goroutine reads at all times, so neither replies nor invalidation
// messages pile up in the server. Only Close may be called concurrently with another method.
type Conn struct {
	Options
	Hello   respcodec.Reply // the reply to HELLO; an error if the server speaks RESP2 only
	Changes ChangeSet       // filled after CLIENT TRACKING
	Peer    string          // the server's IP address and port

	socket   net.Conn
	silence  atomic.Int64 // nanoseconds for which a reply has been due and no byte has moved
	unsent   atomic.Bool  // part of a command has not been offered to the socket, so the server can't reply
	writeMu  sync.Mutex   // held for a whole pipeline, so that no PING enters a transaction
	out      *bufio.Writer
	answered chan struct{} // signaled when mu.awaited reaches 0
	ended    chan struct{} // closed when readLoop has returned
	tasks    sync.WaitGroup
	mu       struct {
		sync.Mutex
		due     []func(*respcodec.Reader) error // reads the reply, for each command without one
		awaited int                             // how many of them Wait needs
		err     error
	}
}

// send buffers commands. The connection's goroutine calls read for each reply. An error of write or read
// leaves a command or a reply incomplete, so it closes the connection.
func (c *Conn) send(commands int, write func(*bufio.Writer) error, read func(*respcodec.Reader) error) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	c.unsent.Store(commands > 0 || c.out.Buffered() > 0)
	defer func() { c.unsent.Store(c.out.Buffered() > 0) }()
	c.mu.Lock()
	for range commands {
		c.mu.due = append(c.mu.due, read)
	}
	err := c.mu.err
	c.mu.Unlock()
	if err == nil {
		err = write(c.out)
	}
	if err != nil {
		return c.fail(err)
	}
	return nil
}

// Send sends a pipeline without waiting. An error reply closes the connection, and a later call returns it.
func (c *Conn) Send(p *Pipeline) error { return c.send(p.Len(), p.write, expectSuccess) }

// SendWithValue is like Send, for one command. It streams the last argument, which has size bytes.
func (c *Conn) SendWithValue(words []string, value io.Reader, size int64) error {
	write := func(w *bufio.Writer) error {
		head := respcodec.AppendHeader(w.AvailableBuffer(), '*', int64(len(words)+1))
		_, _ = w.Write(respcodec.AppendHeader(respcodec.AppendBulks(head, words...), '$', size)) // w keeps its error
		n, err := io.Copy(w, value)
		if err == nil && n != size {
			err = io.ErrUnexpectedEOF
		}
		if err == nil {
			_, err = w.WriteString("\r\n")
		}
		return err
	}
	return c.send(1, write, expectSuccess)
}

// SendSet is like Send, for the command that sets a string. It streams the value.
func (c *Conn) SendSet(r *dump.Record) error {
	return c.send(1, func(w *bufio.Writer) error { return dump.WriteSet(w, r) }, expectSuccess)
}

// SendSetNX is like SendSet, but leaves an existing key as it is. The connection's goroutine calls done.
func (c *Conn) SendSetNX(r *dump.Record, done func(created bool)) error {
	write := func(w *bufio.Writer) error { return dump.WriteSet(w, r, "NX") }
	return c.send(1, write, func(in *respcodec.Reader) error {
		reply, err := in.ReadReply()
		if err := cmp.Or(err, reply.Err()); err != nil {
			return err
		}
		done(!reply.IsNull())
		return nil
	})
}

// SendTransaction is like Send, but the connection's goroutine passes the reply of EXEC to check.
func (c *Conn) SendTransaction(commands [][]string, check func(respcodec.Reply) error) error {
	p := new(Pipeline).Add("MULTI").AddAll(commands).Add("EXEC")
	due := p.Len()
	return c.send(due, p.write, func(in *respcodec.Reader) error {
		due--
		if due > 0 {
			return expectSuccess(in)
		}
		reply, err := in.ReadReply()
		if err != nil {
			return err
		}
		return check(reply)
	})
}

func expectSuccess(in *respcodec.Reader) error {
	r, err := in.ReadReply()
	return cmp.Or(err, r.Err())
}

// Flush writes the buffered commands to the socket. Wait reports a failure.
func (c *Conn) Flush() { _ = c.send(0, (*bufio.Writer).Flush, nil) }

// Wait returns once every command that was sent has its reply, or the connection has failed.
func (c *Conn) Wait() error {
	c.mu.Lock()
	if c.mu.awaited = len(c.mu.due); c.mu.awaited == 0 {
		c.answered <- struct{}{}
	}
	c.mu.Unlock()
	c.Flush()
	select {
	case <-c.answered:
		return nil
	case <-c.ended:
	}
	select {
	case <-c.answered: // an error reply may explain why the server hung up
		return nil
	default:
		return c.fail(net.ErrClosed)
	}
}

// Stream runs a pipeline, and calls read with the index of each command when its reply arrives. read must
// consume that reply, and must not use the connection. An error from read closes the connection.
func (c *Conn) Stream(p *Pipeline, read func(i int, in *respcodec.Reader) error) error {
	if p.Len() == 0 {
		return nil
	}
	i := -1
	_ = c.send(p.Len(), p.write, func(in *respcodec.Reader) error { i++; return read(i, in) }) // Wait returns the error
	return c.Wait()
}

func (c *Conn) readLoop(ctx context.Context) {
	defer close(c.ended)
	defer context.AfterFunc(ctx, func() { _ = c.lose(ctx.Err()) })()
	in := respcodec.NewReader(timedSocket{c})
	var err error
	for err == nil {
		err = c.receive(in)
	}
	if errors.Is(err, respcodec.ErrProtocol) {
		_ = c.lose(err)
	} else {
		_ = c.fail(err)
	}
}

// receive reads one reply or push message.
func (c *Conn) receive(in *respcodec.Reader) error {
	kind, err := in.Peek(1)
	if err != nil {
		return err
	}
	c.mu.Lock()
	due := c.mu.due
	c.mu.Unlock()
	if kind[0] == '>' || len(due) == 0 {
		r, err := in.ReadReply()
		if err != nil || r.Kind != '>' { // a server that rejects a connection sends an unsolicited error
			return c.lose(cmp.Or(err, r.Err(), respcodec.ErrProtocol))
		}
		c.Changes.addInvalidation(r)
		return nil
	}
	if err := due[0](in); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.due[0], c.mu.due = nil, c.mu.due[1:]
	if c.mu.awaited--; c.mu.awaited == 0 {
		c.answered <- struct{}{}
	}
	return nil
}

// keepAlive pings until the connection ends, so that the server does not close it as idle.
func (c *Conn) keepAlive() {
	ping := new(Pipeline).Add("PING")
	for {
		select {
		case <-c.ended:
			return
		case <-time.After(keepaliveInterval):
		}
		if c.silence.Load() == 0 { // writing would hide the silence
			_ = c.send(1, ping.write, func(in *respcodec.Reader) error { _, err := in.ReadReply(); return err })
		}
		c.Flush()
	}
}

// timedSocket closes the connection when the socket fails, or the server stays silent while a reply is due.
type timedSocket struct{ *Conn }

func (s timedSocket) Read(p []byte) (int, error) {
	tick := silenceTick
	if s.Quiet {
		tick = time.Second
	}
	for {
		_ = s.socket.SetReadDeadline(time.Now().Add(tick))
		if n, err := s.socket.Read(p); n > 0 {
			s.silence.Store(0)
			return n, nil
		} else if !errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, s.lose(err)
		}
		s.mu.Lock()
		due := len(s.mu.due) > 0 && !s.unsent.Load()
		s.mu.Unlock()
		if timeout := s.ReplyTimeout(); due && s.silence.Add(int64(tick)) > int64(timeout) {
			return 0, s.lose(fmt.Errorf("%w within %s (--timeout)", ErrSilent, timeout))
		}
	}
}

func (s timedSocket) Write(p []byte) (int, error) {
	s.unsent.Store(false) // a blocked write counts as silence
	defer s.unsent.Store(true)
	for part := range slices.Chunk(p, writeBytes) {
		if _, err := s.socket.Write(part); err != nil {
			return 0, s.lose(err)
		}
		s.silence.Store(0)
	}
	return len(p), nil
}

// lose is fail for a cause that a new connection may cure.
func (c *Conn) lose(cause error) error {
	return c.fail(Transientf("the connection to %s failed: %w", c.Name, cause))
}

// fail closes the connection, and returns the cause of the first call.
func (c *Conn) fail(cause error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.err == nil {
		c.mu.err = cause
		_ = c.socket.SetDeadline(time.Now()) // unblocks a write, which a TLS connection's Close waits for
		_ = c.socket.Close()
	}
	return c.mu.err
}

// Err returns why the connection has failed, or nil while it works.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.err
}

// Close ends the connection and waits for its goroutines. It returns nil.
func (c *Conn) Close() error {
	_ = c.lose(net.ErrClosed)
	c.tasks.Wait()
	return nil
}
