package endpoint

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
)

// Error is the failure of one connection attempt.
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

func (e *Error) stageReached() int {
	switch {
	case !e.Accepted:
		return unreachable
	case IsTimeout(e.Err), isHangup(e.Err), errors.Is(e.Err, context.Canceled):
		return unanswered
	}
	return rejected
}

// IsTimeout reports whether err is a timeout.
func IsTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

func isHangup(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
