//go:build linux

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	churnTTL            = 5 * time.Second
	churnReportInterval = 10 * time.Second
	churnIdleTime       = time.Minute // before the first write, and after the last key is gone
	churnPipeline       = 1000        // commands per pipeline
	// churnMaxGrowth is the most memory that a process may have at the end, relative to the start.
	churnMaxGrowth = 1.5
)

// measureChurn writes -keys short-lived keys, of which three quarters expire and the rest are deleted. It
// fails unless every process has returned its memory a minute later.
func measureChurn(ctx context.Context, s *faultRig) error {
	if s.away {
		if err := s.killServer0(ctx); err != nil {
			return err
		}
	}
	if err := s.reportWhileIdle(ctx, "before"); err != nil {
		return err
	}
	before := s.reportUsage("before")
	if err := s.writeShortLived(); err != nil {
		return err
	}
	if err := s.reportWhileIdle(ctx, "after"); err != nil {
		return err
	}
	var grown []string
	after := s.reportUsage("after")
	for _, p := range s.runningPrograms() {
		growth := float64(after[p]) / float64(before[p])
		if fmt.Printf("%s: %.2f times its earlier memory\n", p.Name, growth); growth > churnMaxGrowth {
			grown = append(grown, p.Name)
		}
	}
	if len(grown) > 0 && !s.away { // a server that is down makes the others keep hints and tombstones
		return fmt.Errorf("memory has grown more than %.1f times: %s", churnMaxGrowth, strings.Join(grown, ", "))
	}
	return nil
}

// reportWhileIdle waits for churnIdleTime, and reports the usage at intervals.
func (s *faultRig) reportWhileIdle(ctx context.Context, label string) error {
	tick := time.NewTicker(churnReportInterval)
	defer tick.Stop()
	for range churnIdleTime / churnReportInterval {
		s.reportUsage(label)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// writeShortLived writes the keys, and then deletes those that have no TTL.
func (s *faultRig) writeShortLived() error {
	value, deleted := strings.Repeat("x", s.value), s.keys/4
	err := s.sendForEach(s.keys, func(p redis.Pipeliner, n int) {
		ttl := churnTTL
		if n < deleted {
			ttl = 0
		}
		p.Set(context.Background(), fmt.Sprint("short:", n), value, ttl)
	})
	if err != nil {
		return err
	}
	s.reportUsage("written")
	return s.sendForEach(deleted, func(p redis.Pipeliner, n int) { p.Del(context.Background(), fmt.Sprint("short:", n)) })
}

// sendForEach sends a command for each number below count, in pipelines on all connections.
func (s *faultRig) sendForEach(count int, add func(p redis.Pipeliner, n int)) error {
	var clients errgroup.Group
	for worker := range s.connections {
		clients.Go(func() error {
			db := redis.NewClient(&redis.Options{Addr: s.Direct, DisableIdentity: true, PoolSize: 1})
			defer db.Close()
			for n := worker; n < count; {
				p := db.Pipeline()
				for ; n < count && p.Len() < churnPipeline; n += s.connections {
					add(p, n)
				}
				if _, err := p.Exec(context.Background()); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return clients.Wait()
}

func (s *faultRig) runningPrograms() (list []*testbed.Program) {
	for _, p := range append([]*testbed.Program{s.Router}, s.Servers...) {
		if p.Running() {
			list = append(list, p)
		}
	}
	return list
}

// reportUsage prints the memory and disk use of each process in MiB, and returns their resident bytes.
func (s *faultRig) reportUsage(label string) map[*testbed.Program]int {
	resident := map[*testbed.Program]int{}
	fmt.Printf("%s  %-8s", time.Now().Format(time.TimeOnly), label)
	for _, p := range s.runningPrograms() {
		_, resident[p], _, _ = p.Memory()
		disk, _ := testbed.DiskUsage(p.Dir)
		fmt.Printf(" %s %d, %d on disk;", p.Name, resident[p]>>20, disk>>20)
	}
	fmt.Println()
	return resident
}
