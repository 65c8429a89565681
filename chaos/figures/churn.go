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
	lives  = 5 * time.Second  // each key
	row    = 10 * time.Second // between what is printed
	rests  = time.Minute      // after the last key has expired
	atOnce = 1000             // commands of a client
)

// churn writes ten times as many keys as other figures, which live for some seconds, and prints what each
// server takes: keys that expire give back their room.
func churn(ctx context.Context, s *store) error {
	if s.Away {
		if err := s.lose(ctx); err != nil {
			return err
		}
	}
	began, writing := time.Now(), make(chan error, 1)
	go func() { writing <- s.writeShortLived(ctx) }()
	tick := time.NewTicker(row)
	defer tick.Stop()
	for what, over := "writing", (<-chan time.Time)(nil); ; {
		select {
		case <-tick.C:
			s.takes(time.Since(began), what)
		case err := <-writing:
			if err != nil {
				return err
			}
			what, over = "written", time.After(lives+rests)
		case <-over:
			s.takes(time.Since(began), "expired")
			return nil
		}
	}
}

func (s *store) writeShortLived(ctx context.Context) error {
	var clients errgroup.Group
	for worker := range s.Workers {
		clients.Go(func() error {
			db := redis.NewClient(&redis.Options{Addr: s.Direct, DisableIdentity: true, PoolSize: 1})
			defer db.Close()
			for n := worker; n < 10*s.Keys; {
				_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
					for range atOnce {
						p.Set(ctx, fmt.Sprint("short:", n), "x", lives)
						n += s.Workers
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

// takes prints the memory and the disk of each server that runs, in MiB.
func (s *store) takes(at time.Duration, what string) {
	fmt.Printf("%5.0f s  %s: ", at.Seconds(), what)
	for _, p := range s.Servers {
		if !p.Running() {
			continue
		}
		_, resident, _, _ := p.Memory()
		disk, _ := testbed.Disk(p.Dir)
		fmt.Printf(" %s %d, %d on disk;", p.Name, resident>>20, disk>>20)
	}
	fmt.Println()
}
