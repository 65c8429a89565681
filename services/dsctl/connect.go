package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

const (
	// defaultTimeout is the default of --timeout.
	defaultTimeout = 5 * time.Second
	// retryRefused is how long a command without --wait retries routers that refuse the connection.
	retryRefused = time.Second
)

// withClient calls f with a client connected to the database. The context of f expires after --timeout,
// unless wait is set and the flag was not given.
func (s *session) withClient(database int, wait bool, f func(context.Context, *client.Client) error) error {
	limited, cancel := context.WithTimeout(s.ctx, s.cli.Timeout)
	defer cancel()
	options := []client.Option{client.Database(database), client.User(s.cli.User), client.Password(s.cli.Password)}
	if s.cli.TLS {
		options = append(options, client.TLS(s.tls))
	}
	if wait {
		options = append(options, client.Timeout(cmp.Or(s.replyTimeout, defaultTimeout/2))) // leaves time to try another router
	} else {
		options = append(options, client.Timeout(s.cli.Timeout))
	}
	c := client.New(s.cli.Addr, options...)
	defer c.Abort()
	if err := awaitConnection(limited, c, wait); err != nil {
		return err
	}
	if wait && !s.timeoutSet {
		return f(s.ctx, c)
	}
	return f(limited, c)
}

// awaitConnection waits until c is connected, or until further waiting is pointless.
func awaitConnection(ctx context.Context, c *client.Client, wait bool) error {
	began := time.Now()
	for {
		step, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		err := c.Start(step)
		cancel()
		if !errors.Is(err, client.ErrNoRouter) || ctx.Err() != nil || endpoint.IsTLS(err) {
			return err
		}
		var failed *endpoint.Error // absent while the first attempt is under way, and for LOADING
		if !wait && errors.As(err, &failed) && time.Since(began) > retryRefused {
			return err
		}
	}
}

// pollUntil returns the result of query. With wait it repeats the query until the result is good, and
// returns the last result if the context expires first. Under a context without a deadline it fails once
// query has been failing for defaultTimeout.
func pollUntil[T any](ctx context.Context, wait bool, interval time.Duration, query func(context.Context) (T, error), good func(T) bool) (got T, err error) {
	if !wait {
		return query(ctx)
	}
	_, limited := ctx.Deadline()
	known, answered := false, time.Now()
	_ = poll(ctx, interval, func() bool {
		now, failed := query(ctx)
		if failed == nil {
			got, err, known, answered = now, nil, true, time.Now()
			return good(got)
		}
		if err == nil || !errors.Is(failed, client.ErrCanceled) { // keep the cause
			err = failed
		}
		if isPermanent(failed) || !limited && time.Since(answered) > defaultTimeout {
			known = false
			return true
		}
		return false
	})
	if known {
		return got, nil
	}
	return got, err
}

// isPermanent reports whether the same request will fail again, whichever router answers it.
func isPermanent(err error) bool {
	return errors.Is(err, client.ErrAuth) || isDenied(err)
}

// address returns the store's address and credentials for backup and restore.
func (s *session) address() transfer.Address {
	a := transfer.Address{Host: s.cli.Addr, User: s.cli.User, Password: s.cli.Password}
	if s.cli.TLS {
		a.TLS = s.tls
	}
	a.Waiting = func(text string) { fmt.Fprintln(s.notes, "dsctl: "+text) }
	if s.timeoutSet {
		a.Timeout = s.cli.Timeout
	}
	return a
}
