package robustness

import (
	"context"
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Store is a store under test.
type Store interface {
	// Clients returns the client addresses, separated by commas.
	Clients() string
	// ReadReplicas returns each replica of the keys separately, so that none can mask a defect of another. It
	// also records a read of each key with all servers up.
	ReadReplicas(ctx context.Context, keys map[int][]string, recorder *history.Recorder) (check.Final, error)
}

// Local is a Store of processes on this machine.
type Local struct{ *testbed.Processes }

// ReadReplicas stops the store for good, and reads the servers' files.
func (s Local) ReadReplicas(ctx context.Context, keys map[int][]string, recorder *history.Recorder) (check.Final, error) {
	if err := errors.Join(recordReads(ctx, s.Clients(), keys, recorder), s.Stop()); err != nil {
		return nil, err
	}
	return s.Contents(keys)
}

// Controller stops and starts services by name. The servers are server-0, server-1 and server-2.
type Controller interface {
	Kill(ctx context.Context, service string) error
	Stop(ctx context.Context, service string) error // gracefully
	Start(ctx context.Context, service string) error
}

// Services is a Store whose files cannot be read, such as one in containers.
type Services struct {
	Controller
	Address string
	Routers []string // service names
}

// Clients returns Address.
func (s Services) Clients() string { return s.Address }

// ReadReplicas queries the versions of the replicas, then reads each server while the others are down. The
// reads with all servers up come last, because they may trigger read repair. The store is in sync afterwards.
func (s Services) ReadReplicas(ctx context.Context, keys map[int][]string, recorder *history.Recorder) (check.Final, error) {
	final, err := queryReplicas(ctx, s.Address, keys)
	if err != nil {
		return nil, err
	}
	for server := range testbed.Servers {
		if err := s.isolate(ctx, server, func() error { return readServer(ctx, s.Address, server, final) }); err != nil {
			return nil, fmt.Errorf("reading server %d in isolation: %w", server, err)
		}
	}
	return final, recordReads(ctx, s.Address, keys, recorder)
}

// isolate calls read while all other servers are down. It restarts the routers first. A router that remembers
// its earlier replies would stop at once on reading a record that a replica has lost, and the key would
// remain unknown. The routers stop gracefully, so that no read causes a write.
func (s Services) isolate(ctx context.Context, server int, read func() error) error {
	each := func(do func(context.Context, string) error, services []string) (err error) {
		for _, service := range services {
			err = errors.Join(err, do(ctx, service))
		}
		return err
	}
	var others []string
	want := map[int]string{server: "in-sync"}
	for n := range testbed.Servers {
		if n != server {
			others, want[n] = append(others, fmt.Sprint("server-", n)), "away"
		}
	}
	if err := errors.Join(each(s.Stop, s.Routers), each(s.Kill, others), each(s.Start, s.Routers)); err != nil {
		return err
	}
	db := load.Client(s.Address, 0)
	defer db.Close()
	if err := testbed.WaitForStates(ctx, db, want, testbed.WaitTimeout); err != nil {
		return err
	}
	return errors.Join(read(), each(s.Start, others), testbed.WaitInSync(ctx, db, testbed.Servers, testbed.WaitTimeout))
}
