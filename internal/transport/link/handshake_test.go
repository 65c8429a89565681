package link

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

const testPatience = 20 * time.Second

// proveBoth has two ends meet, and gives what each makes of the other.
func proveBoth(a, b net.Conn, as, bs Side, secretA, secretB string) (errA, errB error) {
	done := make(chan error)
	go func() { done <- Authenticate(b, bs, []byte(secretB), testPatience) }()
	errA = Authenticate(a, as, []byte(secretA), testPatience)
	return errA, <-done
}

// Both ends must see through a wrong secret, not one alone: a server may be the stranger, and so
// may a router.
func TestProve(t *testing.T) {
	for _, c := range []struct {
		router, server string
		want           error
	}{
		{"secret", "secret", nil}, {"", "", nil},
		{"secret", "other", ErrSecret}, {"secret", "", ErrSecret}, {"", "secret", ErrSecret},
	} {
		near, far := tcpPair(t)
		router, server := proveBoth(near, far, Router, Server, c.router, c.server)
		if router != c.want || server != c.want {
			t.Errorf("with %q and %q the router says %v, the server %v, want %v", c.router, c.server, router, server, c.want)
		}
	}
}

// What comes behind the proof is the first frame's.
func TestProveLeavesWhatFollows(t *testing.T) {
	near, far := tcpPair(t)
	done := make(chan error)
	go func() {
		err := Authenticate(far, Server, nil, testPatience)
		_, written := far.Write([]byte("hello"))
		done <- errors.Join(err, written)
	}()
	if err := errors.Join(Authenticate(near, Router, nil, testPatience), <-done); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 5)
	if _, err := io.ReadFull(near, got); err != nil || string(got) != "hello" {
		t.Errorf("%q, %v", got, err)
	}
}

// recorder keeps what was written to a connection.
type recorder struct {
	net.Conn
	sent bytes.Buffer
}

func (r *recorder) Write(b []byte) (int, error) {
	r.sent.Write(b)
	return r.Conn.Write(b)
}

// Who has listened in and knows no secret can say again what was said.
func TestReplayProvesNothing(t *testing.T) {
	const secret = "a secret that nobody may see"
	near, far := tcpPair(t)
	router, server := &recorder{Conn: near}, &recorder{Conn: far}
	if a, b := proveBoth(router, server, Router, Server, secret, secret); a != nil || b != nil {
		t.Fatal(a, b)
	}
	for side, said := range map[Side][]byte{Router: server.sent.Bytes(), Server: router.sent.Bytes()} {
		if bytes.Contains(said, []byte(secret)) {
			t.Error("the secret has crossed the wire")
		}
		near, far := tcpPair(t)
		if _, err := far.Write(said); err != nil {
			t.Fatal(err)
		}
		if err := Authenticate(near, side, []byte(secret), testPatience); err != ErrSecret {
			t.Errorf("a %s takes a replay: %v", side, err)
		}
	}
}

// Who knows no secret can have the other end prove it, to itself or to another of its kind.
func TestReflectionProvesNothing(t *testing.T) {
	for _, side := range []Side{Router, Server} {
		near, far := tcpPair(t)
		go io.Copy(far, far)
		if err := Authenticate(near, side, []byte("secret"), testPatience); err != ErrSecret {
			t.Errorf("a %s takes its own proof: %v", side, err)
		}
		near, far = tcpPair(t)
		if a, b := proveBoth(near, far, side, side, "secret", "secret"); a != ErrSecret || b != ErrSecret {
			t.Errorf("a %s takes the proof of another %s: %v, %v", side, side, a, b)
		}
	}
}

func TestProveIsBounded(t *testing.T) {
	near, _ := tcpPair(t)
	if err := Authenticate(near, Router, nil, time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("who says nothing is given up with %v", err)
	}
	for _, said := range []string{"GET / HTTP/1.1\r\n", string(frames(1, "a hello of an older release"))} {
		near, far := tcpPair(t)
		if _, err := io.WriteString(far, said); err != nil {
			t.Fatal(err)
		}
		if err := Authenticate(near, Router, nil, testPatience); err != errForeign {
			t.Errorf("%q ends with %v", said, err)
		}
	}
}
