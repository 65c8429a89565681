//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	churnTTL            = 5 * time.Second
	churnReportInterval = 10 * time.Second
	churnIdleTime       = time.Minute // after the last key has expired
	churnPipeline       = 1000        // commands per pipeline
)

// measureChurn writes ten times -keys short-lived keys and prints each server's memory and disk use, to
// show that expired keys release their space.
func measureChurn(ctx context.Context, s *faultRig) error {
	if s.away {
		if err := s.killServer0(ctx); err != nil {
			return err
		}
	}
	began, writing := time.Now(), make(chan error, 1)
	go func() { writing <- s.writeShortLived(ctx) }()
	tick := time.NewTicker(churnReportInterval)
	defer tick.Stop()
	for label, over := "writing", (<-chan time.Time)(nil); ; {
		select {
		case <-tick.C:
			s.printUsage(time.Since(began), label)
		case err := <-writing:
			if err != nil {
				return err
			}
			label, over = "written", time.After(churnTTL+churnIdleTime)
		case <-over:
			s.printUsage(time.Since(began), "expired")
			return nil
		}
	}
}

func (s *faultRig) writeShortLived(ctx context.Context) error {
	var clients errgroup.Group
	for worker := range s.connections {
		clients.Go(func() error {
			db := redis.NewClient(&redis.Options{Addr: s.Direct, DisableIdentity: true, PoolSize: 1})
			defer db.Close()
			for n := worker; n < 10*s.keys; {
				_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
					for range churnPipeline {
						p.Set(ctx, fmt.Sprint("short:", n), "x", churnTTL)
						n += s.connections
					}
					return nil
				})
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	return clients.Wait()
}

// printUsage prints the memory and disk use of each running server, in MiB.
func (s *faultRig) printUsage(at time.Duration, label string) {
	fmt.Printf("%5.0f s  %s: ", at.Seconds(), label)
	for _, p := range s.Servers {
		if !p.Running() {
			continue
		}
		_, resident, _, _ := p.Memory()
		disk, _ := testbed.DiskUsage(p.Dir)
		fmt.Printf(" %s %d, %d on disk;", p.Name, resident>>20, disk>>20)
	}
	fmt.Println()
}
