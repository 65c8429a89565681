package fakerouter

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Router stores strings in memory and implements the few commands that a client needs. SetReply overrides
// them.
type Router struct {
	password string

	mu struct {
		sync.Mutex
		data    map[int]map[string]string
		scripts map[string]any
		always  any
		log     []string
		conns   map[net.Conn]bool
		closed  bool
	}
	listener net.Listener
	running  sync.WaitGroup
}

// Start listens on addr, which may have port 0, until the test ends or Stop is called.
func Start(t testing.TB, addr string) *Router {
	t.Helper()
	return StartProtected(t, addr, "")
}

// StartProtected is Start with a password.
func StartProtected(t testing.TB, addr, password string) *Router {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	r := &Router{listener: l, password: password}
	r.mu.data, r.mu.scripts, r.mu.conns = map[int]map[string]string{}, map[string]any{}, map[net.Conn]bool{}
	r.running.Go(r.accept)
	t.Cleanup(r.Stop)
	return r
}

// Addr returns the listening address.
func (r *Router) Addr() string { return r.listener.Addr().String() }

// SetReply sets the reply to a command line, such as "GET k" or "DS SERVERS". A func() any is called for
// each reply on the connection's goroutine, and may block. Hangup closes the connection instead.
func (r *Router) SetReply(line string, reply any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scripts[line] = reply
}

// SetReplyToAll sets the reply to every command, including the handshake. nil restores the default.
func (r *Router) SetReplyToAll(reply any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.always = reply
}

// Log returns the command lines received, in order, except handshakes and pings.
func (r *Router) Log() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.mu.log...)
}

// Cut closes all connections but keeps listening.
func (r *Router) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.mu.conns {
		_ = c.Close()
	}
}

// Stop closes everything and waits for its goroutines.
func (r *Router) Stop() {
	r.mu.Lock()
	r.mu.closed = true
	r.mu.Unlock()
	_ = r.listener.Close()
	r.Cut()
	r.running.Wait()
}

func (r *Router) accept() {
	for {
		conn, err := r.listener.Accept()
		if err != nil {
			return
		}
		r.mu.Lock()
		if r.mu.closed {
			_ = conn.Close()
		} else {
			r.mu.conns[conn] = true
			r.running.Go(func() { r.serve(conn) })
		}
		r.mu.Unlock()
	}
}

func (r *Router) serve(conn net.Conn) {
	defer func() {
		_ = conn.Close()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.mu.conns, conn)
	}()
	s := session{router: r, authenticated: r.password == ""}
	in, out := bufio.NewReader(conn), bufio.NewWriter(conn)
	for {
		args, err := readCommand(in)
		if err != nil {
			return
		}
		r.mu.Lock()
		reply := r.mu.always
		r.mu.Unlock()
		if reply == nil {
			reply = s.execute(args)
		}
		if f, ok := reply.(func() any); ok {
			reply = f()
		}
		if reply == Hangup {
			return
		}
		write(out, reply)
		if in.Buffered() == 0 && out.Flush() != nil {
			return
		}
	}
}

func readCommand(in *bufio.Reader) ([]string, error) {
	n, err := readLength(in, '*')
	if err != nil {
		return nil, err
	}
	args := make([]string, n)
	for i := range args {
		size, err := readLength(in, '$')
		if err != nil {
			return nil, err
		}
		buf := make([]byte, size+2)
		if _, err := io.ReadFull(in, buf); err != nil {
			return nil, err
		}
		args[i] = string(buf[:size])
	}
	return args, nil
}

func readLength(in *bufio.Reader, mark byte) (int, error) {
	line, err := in.ReadString('\n')
	for line == "\r\n" { // a keepalive
		line, err = in.ReadString('\n')
	}
	if err != nil {
		return 0, err
	}
	if line[0] != mark {
		return 0, strconv.ErrSyntax
	}
	return strconv.Atoi(strings.TrimSpace(line[1:]))
}
