package transfer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

const (
	// retryPause is the pause before another attempt.
	retryPause = 250 * time.Millisecond
	// maxOutages is the number of the outage that ends a backup or restore.
	maxOutages = 3
)

// isTransient reports whether err may go away by itself, as during a failover or a restart.
func isTransient(err error) bool {
	if errors.As(err, new(Unreachable)) {
		return false // dial has already waited for a router
	}
	return errors.Is(err, errFlushed) || errors.Is(err, staging.ErrDisturbed) ||
		errors.As(err, new(connLostError)) || isTransientReply(err)
}

func isTransientReply(err error) bool {
	return hasErrorPrefix(err, "LOADING") || hasErrorPrefix(err, "BUSY") || hasErrorPrefix(err, "UNKNOWN") ||
		hasErrorPrefix(err, "ERR max number of clients")
}

// outages decides whether a failed operation starts again. One failover can end several attempts in a row,
// so all failures within the timeout count as one outage.
type outages struct {
	timeout time.Duration
	count   int
	until   time.Time // when the current outage must be over
}

// retry reports whether another attempt follows the one that ran from began to now and failed with err, and
// whether that failure starts an outage.
func (o *outages) retry(began, now time.Time, err error) (again, first bool) {
	switch {
	case !isTransient(err):
		return false, false
	case now.Before(o.until):
		return true, false
	case o.count > 0 && now.Sub(began) < o.timeout:
		return false, false // the same outage has outlasted the timeout
	}
	if errors.Is(err, ErrSilent) {
		o.count = max(o.count, maxOutages-2) // it has cost a whole timeout: try other routers once
	}
	o.count++
	o.until = now.Add(o.timeout)
	return o.count < maxOutages, true
}

// withRetries runs attempt until it succeeds or fails for good. name is the operation, for the note.
func withRetries(ctx context.Context, a Address, o Options, name string, attempt func() error) error {
	seen := outages{timeout: a.timeout()}
	for {
		began := time.Now()
		err := attempt()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return errInterrupted
		}
		again, first := seen.retry(began, time.Now(), err)
		if !again {
			return err
		}
		if first {
			o.Note(fmt.Sprintf("%v: restarting the %s", err, name))
		}
		if sleep(ctx, retryPause) != nil {
			return errInterrupted
		}
	}
}

var errInterrupted = fmt.Errorf("interrupted (%w)", context.Canceled)

// dial connects to a router that serves. While there is none it retries for the address's timeout, and
// calls a.Waiting once.
func dial(ctx context.Context, a Address) (*conn, error) {
	limited, cancel := context.WithTimeout(ctx, a.timeout())
	defer cancel()
	var cause error
	for {
		c, err := endpoint.Connect(limited, a.Host, a.TLS, a.handshake)
		switch {
		case err == nil:
			c.start(ctx)
			return c, nil
		case ctx.Err() != nil:
			return nil, errInterrupted
		case isErrorReply(err) && !isTransientReply(err):
			return nil, err
		case isMisconfigured(err):
			return nil, Unreachable{err}
		case cause == nil && limited.Err() == nil && a.Waiting != nil:
			a.Waiting(fmt.Sprintf("%v: retrying for %s (--timeout)", err, a.timeout()))
		}
		if cause == nil || limited.Err() == nil { // the error of an aborted attempt is less informative
			cause = err
		}
		if sleep(limited, retryPause) != nil {
			return nil, Unreachable{cause}
		}
	}
}

// isMisconfigured reports whether an attempt to connect failed because of the address or the TLS options.
func isMisconfigured(err error) bool {
	return endpoint.IsTLS(err) || errors.Is(err, errProtocol) || errors.As(err, new(*net.AddrError))
}
