package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

// Error is the failure of an attempt to connect.
type Error struct {
	Addr     string // as it was listed
	Accepted bool   // the peer accepted the TCP connection
	Err      error
}

func (e *Error) Error() string {
	if !e.Accepted {
		return e.Err.Error() // it names the address
	}
	return e.Addr + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// The stages at which an attempt can fail. A later one says more about the cause.
const (
	unreachable = iota
	unanswered
	rejected
)

func (e *Error) progress() int {
	switch {
	case !e.Accepted:
		return unreachable
	case IsTimeout(e.Err), isHangup(e.Err), errors.Is(e.Err, context.Canceled):
		return unanswered
	}
	return rejected
}

// ErrTLSRequired means that a connection without TLS was made to a TLS port.
var ErrTLSRequired = errors.New("the port requires TLS")

// IsTimeout reports whether err is a missed deadline.
func IsTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// IsTLS reports whether the two sides disagree about TLS or a certificate, which no retry will change.
func IsTLS(err error) bool {
	var (
		certificate *tls.CertificateVerificationError
		header      tls.RecordHeaderError
		alert       *net.OpError
	)
	return errors.Is(err, ErrTLSRequired) || errors.As(err, &certificate) || errors.As(err, &header) ||
		errors.As(err, &alert) && alert.Op == "remote error"
}

func isHangup(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// speaksTLS reports whether target answers a TLS handshake. A TLS port hangs up on plain text without a
// reply, just as a router does that is stopping.
func speaksTLS(ctx context.Context, target string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := dial(ctx, target)
	if err != nil {
		return false
	}
	defer conn.Close()
	// No certificate is valid for this name, so the handshake ends as soon as the peer has shown one.
	err = tls.Client(conn, &tls.Config{ServerName: "probe.invalid"}).HandshakeContext(ctx)
	var plainText tls.RecordHeaderError
	return IsTLS(err) && !errors.As(err, &plainText)
}
