package main

import (
	"context"
	"sync"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// trackedCounters are the router's counters that show which mechanisms a run exercised.
var trackedCounters = []string{
	testbed.HintsRecorded, testbed.Buffered, testbed.EarlyCorrections, testbed.LateCorrections, testbed.Wiped, testbed.RolledBack, testbed.Adopted, testbed.Lost,
}

// counters accumulates the router's counters across restarts. A decrease means that the counter was reset
// to zero.
type counters struct {
	address string

	mu struct {
		sync.Mutex
		last testbed.Metrics
		sum  map[string]float64
	}
}

// newCounters starts counting from the current values.
func newCounters(ctx context.Context, address string) (*counters, error) {
	c := &counters{address: address}
	c.mu.sum = map[string]float64{}
	var err error
	c.mu.last, err = testbed.ScrapeMetrics(ctx, address)
	return c, err
}

// sample scrapes the counters. It does nothing if the router is down.
func (c *counters) sample(ctx context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, err := testbed.ScrapeMetrics(ctx, c.address)
	if err == nil {
		c.addLocked(now)
	}
}

func (c *counters) addLocked(now testbed.Metrics) {
	for _, name := range trackedCounters {
		before := c.mu.last[name]
		if now[name] < before {
			before = 0
		}
		c.mu.sum[name] += now[name] - before
	}
	c.mu.last = now
}

// total returns the increase of a counter since newCounters.
func (c *counters) total(name string) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.mu.sum[name])
}
