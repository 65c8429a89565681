package require

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// NoError ends the test unless err is nil.
func NoError(t testing.TB, err error) {
	if err != nil {
		t.Helper() // only on failure, because benchmarks call NoError in their loops
		t.Fatal(err)
	}
}

// Success is NoError for a call that also returns a value, which it discards: Success(t)(file.Write(data)).
func Success(t testing.TB) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		NoError(t, err)
	}
}

// Equal ends the test unless got is want.
func Equal[T comparable](t testing.TB, got, want T) {
	if got != want {
		t.Helper()
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

// ErrorIs ends the test unless err is or wraps want.
func ErrorIs(t testing.TB, err, want error) {
	if !errors.Is(err, want) {
		t.Helper()
		t.Fatalf("got error %v, want %v", err, want)
	}
}

// ErrorContains ends the test unless err is an error whose text contains all the parts.
func ErrorContains(t testing.TB, err error, parts ...string) {
	t.Helper()
	if err == nil || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(err.Error(), p) }) {
		t.Fatalf("got error %v, want one that contains %q", err, parts)
	}
}

// Listen returns a listener on a free loopback port. It is closed when the test ends, if not before.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Dial connects to a TCP address. The connection is closed when the test ends, if not before.
func Dial(t testing.TB, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// TCPPair returns the two ends of a loopback connection, on which a write does not wait for the reader. Both
// are closed when the test ends.
func TCPPair(t testing.TB) (near, far net.Conn) {
	t.Helper()
	l := Listen(t)
	defer l.Close()
	near = Dial(t, l.Addr().String())
	far, err := l.Accept()
	NoError(t, err)
	t.Cleanup(func() { _ = far.Close() })
	return near, far
}

// Serve returns the address of l, and calls handle on a new goroutine for each connection, which it then
// closes. When the test ends, Serve closes l and waits for the handlers.
func Serve(t testing.TB, l net.Listener, handle func(net.Conn)) string {
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	t.Cleanup(func() { _ = l.Close() })
	tasks.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			tasks.Go(func() {
				defer conn.Close()
				handle(conn)
			})
		}
	})
	return l.Addr().String()
}

// ReadText ends the test unless the next bytes of r are want.
func ReadText(t testing.TB, r io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); err != nil || string(got) != want {
		t.Fatalf("read %.200q (%v), want %.200q", got[:n], err, want)
	}
}

// ReadFile returns the contents of a file.
func ReadFile(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	NoError(t, err)
	return data
}

// WriteTempFile writes text to a private file in a new temporary directory, and returns its path.
func WriteTempFile(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
