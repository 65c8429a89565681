//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// elsewhere is the keys that server 0 has no copy of.
func elsewhere() (keys []int) {
	geometry := placement.New(testbed.Servers, testbed.Copies-1, 16)
	for n := range loadKeys {
		if p := kv.HashKey(0, []byte(load.Key(n))).Partition(); geometry.Copy(p, 0) < 0 {
			keys = append(keys, n)
		}
	}
	return keys
}

// stall measures writes around the moment at which server 0 stops: of all keys, and then of those
// that it has no copy of.
func stall(ctx context.Context, s *store) error {
	p := s.plan("SET")
	p.Depth, p.Rate = 1, 2000
	if err := s.stalls(ctx, p); err != nil {
		return err
	}
	fmt.Println("only keys that it has no copy of:")
	p.Only = elsewhere()
	return s.stalls(ctx, p)
}

func (s *store) stalls(ctx context.Context, p load.Plan) error {
	if _, err := measure("undisturbed", p, 3*time.Second); err != nil {
		return err
	}
	server, link := s.Servers[0], s.Links[0]
	for _, fault := range []struct {
		what      string
		stop, end func() error
	}{
		{"paused (SIGSTOP)", func() error { return server.Signal(syscall.SIGSTOP) }, func() error { return server.Signal(syscall.SIGCONT) }},
		{"killed (SIGKILL)", func() error { server.Kill(); return nil }, server.Start},
		{"cut off (every byte dropped)", func() error { link.Both(faultproxy.Rules{Drop: true}); return nil },
			func() error { link.Heal(); link.Cut(); return nil }},
	} {
		err := during(fault.what, p, func() error {
			return errors.Join(pause(ctx, time.Second), fault.stop(), pause(ctx, 4*time.Second))
		})
		if err := errors.Join(err, fault.end(), s.inSync(ctx)); err != nil {
			return err
		}
	}
	return nil
}
