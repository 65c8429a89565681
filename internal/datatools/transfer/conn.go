package transfer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

// Address locates a store, with the options for connecting to it.
type Address struct {
	Host     string // host:port or the path of a socket; several are separated by commas
	User     string
	Password string
	TLS      *tls.Config // nil = the connection is not encrypted
	// Timeout is how long the store may be unreachable, or silent while a reply is due; 0 = 30 s.
	Timeout time.Duration
	// Waiting, unless nil, is called with the reason when a connection is being retried.
	Waiting func(text string)

	anySize bool // connections send DS ANYSIZE
}

func (a Address) timeout() time.Duration { return cmp.Or(a.Timeout, 30*time.Second) }

// conn is a minimal RESP3 client connection that can stream values.
type conn struct {
	socket
	r       *bufio.Reader
	writing sync.Mutex // held for each whole command, and for a flush
	w       *bufio.Writer
	stop    func() // closes the connection and waits for keepAlive
}

// ErrSilent means that the store did not reply, or did not accept a command, within the timeout.
var ErrSilent = errors.New("the router did not respond in time")

// socket is a connection with a deadline for each read and write.
type socket struct {
	net.Conn
	timeout time.Duration
	idle    bool  // it is also read while no reply is due, so reads have no deadline
	broken  error // the last read error
}

func (s *socket) Read(p []byte) (int, error) {
	var end time.Time // none
	if !s.idle {
		end = time.Now().Add(s.timeout)
	}
	_ = s.SetReadDeadline(end) // also clears an earlier deadline
	n, err := s.Conn.Read(p)
	if err != nil {
		s.broken = err
	}
	return n, err
}

func (s *socket) Write(p []byte) (int, error) {
	_ = s.SetWriteDeadline(time.Now().Add(s.timeout))
	n, err := s.Conn.Write(p)
	if err != nil {
		return n, connLostError{err}
	}
	return n, nil
}

// Refusal is an error reply from the store.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// isErrorReply reports whether err is an error reply.
func isErrorReply(err error) bool { return hasErrorPrefix(err, "") }

// hasErrorPrefix reports whether err is an error reply that starts with prefix.
func hasErrorPrefix(err error, prefix string) bool {
	if err == nil { // saves the allocation of r
		return false
	}
	var r Refusal
	return errors.As(err, &r) && strings.HasPrefix(string(r), prefix)
}

// noSuchDatabase is the reply to SELECT beyond the last database.
const noSuchDatabase = "ERR DB index is out of range"

// connLostError reports a broken or timed-out connection.
type connLostError struct{ cause error }

func (l connLostError) Error() string {
	if l.Is(ErrSilent) {
		return ErrSilent.Error()
	}
	return "the connection to the router was lost: " + l.cause.Error()
}

// Is makes a missed deadline match ErrSilent.
func (l connLostError) Is(target error) bool {
	return target == ErrSilent && endpoint.IsTimeout(l.cause)
}

// Unwrap returns the cause.
func (l connLostError) Unwrap() error { return l.cause }

// Unreachable means that no router at an address has served within the timeout.
type Unreachable struct{ error }

// Unwrap returns the cause.
func (u Unreachable) Unwrap() error { return u.error }

var errProtocol = errors.New("the peer does not speak the Redis protocol")

// handshake implements endpoint.Handshake.
func (a Address) handshake(_ context.Context, nc net.Conn) (*conn, error) {
	c := &conn{socket: socket{Conn: nc, timeout: a.timeout()}}
	c.r, c.w = bufio.NewReaderSize(&c.socket, 256<<10), bufio.NewWriterSize(&c.socket, 64<<10)
	hello := []string{"HELLO", "3"}
	if a.Password != "" {
		hello = append(hello, "AUTH", cmp.Or(a.User, "default"), a.Password)
	}
	if _, err := c.do(hello...); err != nil {
		return nil, err
	}
	_, _ = c.do("CLIENT", "SETNAME", "dsctl") // a user may lack the permission for these
	_, _ = c.do("CLIENT", "NO-TOUCH", "ON")
	_, _ = c.do("DS", "ANYSLOT") // for a store with --cluster
	if a.anySize {
		if _, err := c.do("DS", "ANYSIZE"); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// keepAliveInterval is well below one second, the minimum of the store's "timeout" setting.
const keepAliveInterval = 300 * time.Millisecond

// start keeps the connection alive until close is called, and closes it when the context ends.
func (c *conn) start(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	tasks.Go(func() {
		<-ctx.Done()
		_ = c.Close()
	})
	tasks.Go(func() {
		for sleep(ctx, keepAliveInterval) == nil {
			c.keepAlive()
		}
	})
	c.stop = func() {
		cancel()
		tasks.Wait()
	}
}

// keepAlive sends an empty line, so that the store does not close the connection as idle. Unlike PING it has
// no reply, so it can go between any two commands while another goroutine reads the replies.
func (c *conn) keepAlive() {
	c.writing.Lock()
	defer c.writing.Unlock()
	_, _ = c.w.WriteString("\r\n")
	_ = c.w.Flush() // the next flush returns the error
}

func (c *conn) close() { c.stop() }

func (c *conn) send(words ...string) {
	c.writing.Lock()
	defer c.writing.Unlock()
	dump.WriteCommand(c.w, words...)
}

// sendSet sends the command that sets a record's key. After an error the command is incomplete and any
// further bytes would become part of its value, so the connection is closed.
func (c *conn) sendSet(r *dump.Record) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	err := dump.WriteSet(c.w, r)
	if err != nil {
		_ = c.Close()
	}
	return err
}

func (c *conn) flush() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.w.Flush()
}

// replyHeader is the first line of a reply. The body of a bulk string is still unread; see conn.readBulk.
type replyHeader struct {
	kind byte
	n    int64 // an integer, or the length of a string or an aggregate; -1 = null
	line string
}

// readHeader reads the first line of a reply.
func (c *conn) readHeader() (a replyHeader, err error) {
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return a, connLostError{err}
	}
	if len(line) < 3 {
		return a, fmt.Errorf("%w: %.40q", errProtocol, line)
	}
	a.kind, line = line[0], line[1:len(line)-2]
	switch a.kind {
	case '-':
		return a, Refusal(line)
	case ':', '$', '*', '>', '%', '~', '=', '!':
		if a.n, err = strconv.ParseInt(string(line), 10, 64); err != nil {
			return a, fmt.Errorf("%w: %.40q", errProtocol, line)
		}
	case '_':
		a.n = -1
	case '+', ',', '#', '(':
		a.line = string(line)
	default:
		return a, fmt.Errorf("%w: %.40q", errProtocol, string(a.kind)+string(line))
	}
	return a, nil
}

// readBulk reads the body of a bulk string, after its header.
func (c *conn) readBulk(a replyHeader) ([]byte, error) {
	if a.n < 0 {
		return nil, nil
	}
	b := make([]byte, a.n+2)
	if _, err := io.ReadFull(c.r, b); err != nil {
		return nil, connLostError{err}
	}
	return b[:a.n], nil
}

// readStrings reads a reply, and appends all its strings and integers to the given slice.
func (c *conn) readStrings(to [][]byte) ([][]byte, error) {
	a, err := c.readHeader()
	if err != nil {
		return to, err
	}
	switch a.kind {
	case '$', '=':
		b, err := c.readBulk(a)
		return append(to, b), err
	case '*', '>', '~', '%':
		if a.kind == '%' {
			a.n *= 2
		}
		for ; a.n > 0 && err == nil; a.n-- {
			to, err = c.readStrings(to)
		}
		return to, err
	case '+':
		return append(to, []byte(a.line)), nil
	case ':':
		return append(to, strconv.AppendInt(nil, a.n, 10)), nil
	}
	return to, nil
}

// do sends a command, and returns its reply flattened to strings.
func (c *conn) do(words ...string) ([][]byte, error) {
	c.send(words...)
	if err := c.flush(); err != nil {
		return nil, err
	}
	return c.readStrings(nil)
}

// doAll implements staging.Exec, for commands whose replies are integers, simple strings or arrays.
func (c *conn) doAll(commands ...[]string) (numbers []int64, refusal error) {
	for _, words := range commands {
		c.send(words...)
	}
	if err := c.flush(); err != nil {
		return nil, err
	}
	for range commands {
		a, err := c.readHeader()
		for i := int64(0); a.kind == '*' && i < a.n && err == nil; i++ {
			_, err = c.readStrings(nil)
		}
		if err != nil && !isErrorReply(err) {
			return nil, cmp.Or(refusal, err)
		}
		numbers, refusal = append(numbers, a.n), cmp.Or(refusal, err)
	}
	return numbers, refusal
}
