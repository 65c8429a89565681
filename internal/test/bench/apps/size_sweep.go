//go:build linux

package apps

import (
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/load"
)

const (
	// A sweep doubles the value up to the --max-value of a container of 256 MiB.
	minSweepBytes, maxSweepBytes = 1 << 10, 4 << 20
	// SweepPause is the mean pause before each request of a sweep. It limits all sizes together to 26 requests, and
	// to 8 MiB in each direction, per second.
	SweepPause = time.Second
	// sweepStretch lengthens the turns of a sweep, because its requests are rare.
	sweepStretch = 3
	// sweepNeighbours is a number of slow clients whose values exceed the budgets throughout a turn.
	sweepNeighbours = 20
)

// withSizeSweep returns a row with sweepNeighbours heavy clients, whose light client reads and writes each size.
func (n Neighbour) withSizeSweep() Neighbour {
	fill := *n.Fill
	n.Name, n.sweepsSizes, n.heavy.count = n.Name+"-sizes", true, sweepNeighbours
	n.Fill = new(load.App(func(l *load.Loop) {
		fill(l)
		l.Spawn(1, func(c *load.Client) {
			for size := minSweepBytes; size <= maxSweepBytes; size *= 2 {
				c.Add("SET", formatName("sweep:read:", size), fileValue()[:size])
				c.Write()
			}
		})
	}))
	return n
}

// listSweepRequests returns the GETs and then the SETs, each by ascending size.
func listSweepRequests() []lightRequest {
	var gets, sets []lightRequest
	for size := minSweepBytes; size <= maxSweepBytes; size *= 2 {
		gets = append(gets, lightRequest{name: fmt.Sprintf("GET %d KiB", size>>10), bytes: size, add: func(c *load.Client) {
			c.Add("GET", formatName("sweep:read:", size))
		}})
		sets = append(sets, lightRequest{name: fmt.Sprintf("SET %d KiB", size>>10), bytes: size, add: func(c *load.Client) {
			c.Add("SET", formatName("sweep:written:", size), fileValue()[:size])
		}})
	}
	return append(gets, sets...)
}
