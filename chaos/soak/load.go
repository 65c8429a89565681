package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// clients is a multiple of three. Each stays with one router, so the sums over the routers do not
	// depend on which one leads.
	clients = 12
	keys    = 2000
	// maxValueSize makes logs and segments reach their limits within the warm-up.
	maxValueSize = 1024
	// reconnectEvery is the number of commands on one connection. Reconnecting exposes leaks per connection.
	reconnectEvery = 500
	// maxCatchUp bounds the backlog that a delayed client sends, to sustain the rate on a busy machine.
	maxCatchUp = 5 * time.Second
)

// tally collects the outcomes of commands.
type tally struct {
	mu             sync.Mutex
	latencies      []float64 // in milliseconds, since the last takeP99
	served, failed int
	lastServed     time.Duration // on the clock of testbed.Now
	lastError      error
}

func (t *tally) record(began time.Time, err error) {
	took := time.Since(began)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && !errors.Is(err, redis.Nil) {
		t.failed, t.lastError = t.failed+1, err
		return
	}
	t.latencies = append(t.latencies, took.Seconds()*1000)
	t.served, t.lastServed = t.served+1, testbed.Now()
}

// takeP99 returns the p99 of the commands served since the last call, and whether there were any.
func (t *tally) takeP99() (float64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	latencies := t.latencies
	t.latencies = nil
	return quantile(latencies, 0.99), len(latencies) > 0
}

// checkServing returns an error if no command was served for the given time.
func (t *tally) checkServing(limit time.Duration) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if testbed.Now()-t.lastServed > limit {
		return fmt.Errorf("no command was served for %v; the last error: %v", limit, t.lastError)
	}
	return nil
}

// runClient sends one command at a time at the given interval, until the context ends.
func runClient(ctx context.Context, address string, number int, interval time.Duration, t *tally) {
	source := rand.NewChaCha8([32]byte{byte(number)})
	rng := rand.New(source)
	noise := make([]byte, 1<<20) // values do not compress, so the disks hold what is written
	_, _ = source.Read(noise)
	next := time.Now().Add(interval * time.Duration(number) / clients)
	for ctx.Err() == nil {
		db := load.Client(address, 0)
		for i := 0; i < reconnectEvery && load.Sleep(ctx, time.Until(next)); i++ {
			began := time.Now()
			err := sendCommand(context.WithoutCancel(ctx), db, rng, noise)
			t.record(began, err)
			if next = next.Add(interval); err != nil || time.Since(next) > maxCatchUp {
				next = time.Now().Add(interval)
			}
		}
		db.Close()
	}
}

// sendCommand draws a command. Seven in ten write several keys, which goes through the journal and its log.
func sendCommand(ctx context.Context, db *redis.Client, rng *rand.Rand, noise []byte) error {
	key := func() string { return fmt.Sprint("key:", rng.IntN(keys)) }
	value := func() []byte { return noise[rng.IntN(len(noise)-maxValueSize):][:1+rng.IntN(maxValueSize)] }
	switch n := rng.IntN(100); {
	case n < 45:
		return db.MSet(ctx, key(), value(), key(), value()).Err()
	case n < 70:
		_, err := db.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Incr(ctx, "count:"+key())
			p.Set(ctx, key(), value(), 0)
			return nil
		})
		return err
	case n < 76:
		return db.Set(ctx, key(), value(), 0).Err()
	case n < 79:
		return db.Set(ctx, key(), value(), time.Second).Err()
	case n < 82:
		return db.Del(ctx, key()).Err()
	}
	return db.Get(ctx, key()).Err()
}
