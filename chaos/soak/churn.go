package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// failoverTime is the time after the kill in which commands may fail.
	failoverTime = 10 * time.Second
	// churnTick is the pause of a client that has no slot due, or whose pipeline has failed.
	churnTick = 100 * time.Millisecond
)

// churn renews every collection of a store once in each turnover.
type churn struct {
	*filledStore
	collections int // the first slots
	turnover    time.Duration
	began       time.Time
	ledger      ledger
	killedAt    atomic.Pointer[time.Duration] // on the clock of testbed.Now
	renewals    atomic.Int64
	refused     finding // pipelines that failed without an excuse
}

// finding counts the occurrences of one fault, and keeps the description of the first.
type finding struct {
	mu    sync.Mutex
	count int
	first string
}

func (f *finding) record(at time.Duration, format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count++; f.count == 1 {
		f.first = fmt.Sprintf("after %v: ", at.Round(time.Second)) + fmt.Sprintf(format, args...)
	}
}

// asError returns nil if the fault did not occur.
func (f *finding) asError(what string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count == 0 {
		return nil
	}
	return fmt.Errorf("%s %d times, first %s", what, f.count, f.first)
}

// start starts the clients. stopLoad ends them.
func (c *churn) start(ctx context.Context) {
	c.began, c.tally.lastServed, c.ledger.written = time.Now(), testbed.Now(), sumSizes(c.slots)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for n := range clients {
		running.Go(func() { c.runClient(ctx, n) })
	}
	c.stopLoad = func() { cancel(); running.Wait() }
}

// countDue returns the number of renewals that the schedule has called for so far.
func (c *churn) countDue() int {
	return int(float64(c.collections) * time.Since(c.began).Seconds() / c.turnover.Seconds())
}

// killedWithin reports whether the host was killed within the given time.
func (c *churn) killedWithin(d time.Duration) bool {
	at := c.killedAt.Load()
	return at != nil && testbed.Now()-*at < d
}

// runClient renews the slots whose number leaves the given remainder, as they fall due.
func (c *churn) runClient(ctx context.Context, remainder int) {
	db := load.PatientClient(c.Clients(), 0)
	defer db.Close()
	for next, round := remainder, 0; ctx.Err() == nil; {
		var batch []*slot
		for next < c.collections && len(batch) < pipelineSlots && round*c.collections+next < c.countDue() {
			batch, next = append(batch, &c.slots[next]), next+clients
		}
		if len(batch) > 0 {
			c.renew(ctx, db, batch)
		}
		if next >= c.collections {
			next, round = remainder, round+1
		} else if len(batch) < pipelineSlots {
			load.Sleep(ctx, churnTick)
		}
	}
}

// renew sends the renewals in one pipeline, and repeats it until it succeeds or the context ends.
func (c *churn) renew(ctx context.Context, db *redis.Client, batch []*slot) {
	for again := false; ; again = true {
		began, p := time.Now(), db.Pipeline()
		for _, s := range batch {
			s.renew(ctx, p, c.turnover, again)
		}
		cmds, err := p.Exec(context.WithoutCancel(ctx))
		if c.tally.record(began, err); err == nil {
			break
		}
		excused := c.killedWithin(failoverTime)
		for _, cmd := range cmds {
			if redis.HasErrorPrefix(cmd.Err(), "OOM") {
				err, excused = cmd.Err(), false
			}
		}
		if !excused {
			c.refused.record(time.Since(c.began), "%v", err)
		}
		if !load.Sleep(ctx, churnTick) {
			return
		}
	}
	for _, s := range batch {
		c.ledger.recordRenewal(*s, time.Now(), c.turnover)
		s.generation++
	}
	c.renewals.Add(int64(len(batch)))
}
