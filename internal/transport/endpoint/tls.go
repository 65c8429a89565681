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

// probeTime bounds a probe, and is how long a TLS handshake may be unanswered before the port is probed.
const probeTime = time.Second

// shakeTLS puts TLS on a connection. A port without TLS may take the handshake for an unfinished command and
// never answer, so a slow handshake has the port probed.
func shakeTLS(ctx context.Context, raw net.Conn, config *tls.Config, addr, target string) (net.Conn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(probeTime, func() {
		if speaksPlainText(ctx, target) {
			cancel(ErrPlainPort)
		}
	}).Stop()
	conn, err := certs.Shake(ctx, raw, config, addr)
	if err != nil && (context.Cause(ctx) == ErrPlainPort || errors.As(err, new(tls.RecordHeaderError))) {
		return nil, ErrPlainPort
	}
	return conn, err
}

// probe calls ask with a connection of its own to target, over which no credentials may be sent.
func probe(ctx context.Context, target string, ask func(net.Conn) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	conn, err := dial(ctx, target)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return ask(conn)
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

// speaksTLS reports whether target answers a TLS handshake. A TLS port hangs up on plain text without a
// reply, just as a router does that is stopping.
func speaksTLS(ctx context.Context, target string) bool {
	return probe(ctx, target, func(conn net.Conn) bool {
		// No certificate is valid for this name, so the handshake ends as soon as the peer has shown one.
		return IsTLS(tls.Client(conn, &tls.Config{ServerName: "probe.invalid"}).Handshake())
	})
}
