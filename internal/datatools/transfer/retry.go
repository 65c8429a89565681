package transfer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/datatools/staging"
)

// maxOutages is the number of the outage that ends a backup or restore.
const maxOutages = 3

// outages decides whether a failed operation starts again. One failover can end several attempts in a row,
// so all failures within the timeout count as one outage.
type outages struct {
	timeout time.Duration
	count   int
	current respclient.Outage
}

// retry reports whether another attempt follows the one that ran from began to now and failed with err, and
// whether that failure starts an outage.
func (o *outages) retry(began, now time.Time, err error) (again, first bool) {
	if errors.As(err, new(Unreachable)) {
		return false, false // dial has already waited for a router
	} else if errors.Is(err, staging.ErrDisturbed) {
		err = respclient.Transientf("%w", err)
	}
	if first = o.count == 0 || now.Sub(began) >= o.timeout; first {
		if errors.Is(err, respclient.ErrSilent) {
			o.count = max(o.count, maxOutages-2) // it has cost a whole timeout: try other routers once
		}
		o.count, o.current = o.count+1, respclient.Outage{}
	}
	return o.count < maxOutages && o.current.Tolerates(now, err, o.timeout), first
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
		if seen.current.BackOff(ctx) != nil {
			return errInterrupted
		}
	}
}

var errInterrupted = fmt.Errorf("interrupted (%w)", context.Canceled)
