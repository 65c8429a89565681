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

// keysNotOnServer0 returns the keys that have no replica on server 0.
func keysNotOnServer0() (keys []int) {
	geometry := placement.New(testbed.Servers, testbed.Replicas-1, 16)
	for n := range loadKeys {
		if p := kv.HashKey(0, []byte(load.Key(n))).Partition(); geometry.Copy(p, 0) < 0 {
			keys = append(keys, n)
		}
	}
	return keys
}

// measureWriteStalls measures write latency while server 0 fails: first for all keys, then for keys that it
// does not hold.
func measureWriteStalls(ctx context.Context, s *faultRig) error {
	p := s.plan("SET")
	p.Depth, p.Rate = 1, 2000
	if err := s.measureStalls(ctx, p); err != nil {
		return err
	}
	fmt.Println("only keys without a replica on that server:")
	p.Only = keysNotOnServer0()
	return s.measureStalls(ctx, p)
}

func (s *faultRig) measureStalls(ctx context.Context, p load.Plan) error {
	if _, err := measureLoad("undisturbed", p, 3*time.Second); err != nil {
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
		err := measureDuring(fault.what, p, func() error {
			return errors.Join(sleep(ctx, time.Second), fault.stop(), sleep(ctx, 4*time.Second))
		})
		if err := errors.Join(err, fault.end(), s.awaitInSync(ctx)); err != nil {
			return err
		}
	}
	return nil
}
