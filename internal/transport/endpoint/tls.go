package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/sys/certs"
)

var (
	// ErrTLSRequired means that a connection without TLS was made to a TLS port.
	ErrTLSRequired = errors.New("the port requires TLS")
	// ErrPlainPort means that a TLS connection was made to a port without TLS.
	ErrPlainPort = errors.New("the port does not use TLS")
)

// IsTLS reports whether the two sides disagree about TLS or a certificate, which no retry will change.
func IsTLS(err error) bool {
	var alert *net.OpError
	return errors.Is(err, ErrTLSRequired) || errors.Is(err, ErrPlainPort) ||
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, &alert) && alert.Op == "remote error"
}

// probeTimeout bounds a probe. It is also how long a TLS handshake may go unanswered before the port is
// probed.
const probeTimeout = time.Second

// handshakeTLS performs the client's TLS handshake. A plain-text port may mistake it for an incomplete
// command and never reply, so a slow handshake triggers a probe of the port.
func handshakeTLS(ctx context.Context, raw net.Conn, config *tls.Config, addr, target string) (net.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(probeTimeout, func() {
		if speaksPlainText(ctx, target) {
			cancel(ErrPlainPort)
		}
	}).Stop()
	conn, err := certs.Handshake(ctx, raw, config, addr)
	if err != nil && (context.Cause(ctx) == ErrPlainPort || errors.As(err, new(tls.RecordHeaderError))) {
		return nil, ErrPlainPort
	}
	return conn, err
}

// probe calls check with a separate connection to target. No credentials may be sent over it.
func probe(ctx context.Context, target string, check func(net.Conn) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := dial(ctx, target)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return check(conn)
}

// speaksPlainText reports whether target answers a PING without TLS.
func speaksPlainText(ctx context.Context, target string) bool {
	return probe(ctx, target, func(conn net.Conn) bool {
		var reply [1]byte
		_, _ = io.WriteString(conn, "PING\r\n")
		_, _ = conn.Read(reply[:])
		return reply[0] == '+' || reply[0] == '-'
	})
}

// speaksTLS reports whether target responds to a TLS handshake. A TLS port closes a plain-text connection
// without a reply, which looks the same as a router that is stopping.
func speaksTLS(ctx context.Context, target string) bool {
	return probe(ctx, target, func(conn net.Conn) bool {
		// No certificate is valid for this name, so the handshake ends as soon as the peer has shown one.
		return IsTLS(tls.Client(conn, &tls.Config{ServerName: "probe.invalid"}).Handshake())
	})
}
