package link

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

const testTimeout = require.WaitLimit

// authenticateBoth runs the handshake on both ends, and returns both results.
func authenticateBoth(a, b net.Conn, as, bs Side, secretA, secretB string) (errA, errB error) {
	done := make(chan error)
	go func() { done <- Authenticate(b, bs, []byte(secretB), testTimeout) }()
	errA = Authenticate(a, as, []byte(secretA), testTimeout)
	return errA, <-done
}

// Both ends must detect a wrong secret, since either may be the impostor.
func TestAuthenticate(t *testing.T) {
	for _, c := range []struct {
		router, server string
		want           error
	}{
		{"secret", "secret", nil}, {"", "", nil},
		{"secret", "other", ErrSecret}, {"secret", "", ErrSecret}, {"", "secret", ErrSecret},
	} {
		near, far := require.TCPPair(t)
		router, server := authenticateBoth(near, far, Router, Server, c.router, c.server)
		if router != c.want || server != c.want {
			t.Errorf("with %q and %q the router says %v, the server %v, want %v", c.router, c.server, router, server, c.want)
		}
	}
}

// The handshake does not consume the first frame's bytes.
func TestAuthenticateLeavesFirstFrame(t *testing.T) {
	near, far := require.TCPPair(t)
	done := make(chan error)
	go func() {
		err := Authenticate(far, Server, nil, testTimeout)
		_, written := far.Write([]byte("hello"))
		done <- errors.Join(err, written)
	}()
	require.NoError(t, errors.Join(Authenticate(near, Router, nil, testTimeout), <-done))
	got := make([]byte, 5)
	if _, err := io.ReadFull(near, got); err != nil || string(got) != "hello" {
		t.Errorf("%q, %v", got, err)
	}
}

// recorder records the bytes written to a connection.
type recorder struct {
	net.Conn
	sent bytes.Buffer
}

func (r *recorder) Write(b []byte) (int, error) {
	r.sent.Write(b)
	return r.Conn.Write(b)
}

// An eavesdropper can't authenticate by replaying a handshake.
func TestReplayIsRejected(t *testing.T) {
	const secret = "a secret that nobody may see"
	near, far := require.TCPPair(t)
	router, server := &recorder{Conn: near}, &recorder{Conn: far}
	if a, b := authenticateBoth(router, server, Router, Server, secret, secret); a != nil || b != nil {
		t.Fatal(a, b)
	}
	for side, data := range map[Side][]byte{Router: server.sent.Bytes(), Server: router.sent.Bytes()} {
		if bytes.Contains(data, []byte(secret)) {
			t.Error("the secret has crossed the wire")
		}
		near, far := require.TCPPair(t)
		require.Success(t)(far.Write(data))
		if err := Authenticate(near, side, []byte(secret), testTimeout); err != ErrSecret {
			t.Errorf("a %s accepts a replay: %v", side, err)
		}
	}
}

// A proof is invalid when it is reflected to its sender, or relayed to a peer with the same role.
func TestReflectionIsRejected(t *testing.T) {
	for _, side := range []Side{Router, Server} {
		near, far := require.TCPPair(t)
		go io.Copy(far, far)
		if err := Authenticate(near, side, []byte("secret"), testTimeout); err != ErrSecret {
			t.Errorf("a %s accepts its own proof: %v", side, err)
		}
		near, far = require.TCPPair(t)
		if a, b := authenticateBoth(near, far, side, side, "secret", "secret"); a != ErrSecret || b != ErrSecret {
			t.Errorf("a %s accepts the proof of another %s: %v, %v", side, side, a, b)
		}
	}
}

func TestAuthenticateIsBounded(t *testing.T) {
	near, _ := require.TCPPair(t)
	if err := Authenticate(near, Router, nil, time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a silent peer fails with %v", err)
	}
	for _, data := range []string{"GET / HTTP/1.1\r\n", string(frames(1, "a hello of an older release"))} {
		near, far := require.TCPPair(t)
		require.Success(t)(io.WriteString(far, data))
		if err := Authenticate(near, Router, nil, testTimeout); err != errUnknownProtocol {
			t.Errorf("%q ends with %v", data, err)
		}
	}
}
