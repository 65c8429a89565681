package e2e

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// probeDelay lets the loads fill the budgets before the first round of a light client.
	probeDelay = 3 * time.Second //lint:duration it limits nothing
	// probePause is a light client's time between two rounds.
	probePause = 50 * time.Millisecond //lint:duration it limits nothing
	// minProbeRounds is the number of rounds under pressure that counts as progress.
	minProbeRounds = 3
)

var (
	lockedValue     = valueSet{"probe:locked:", 1, 100} // large transactions lock it
	queuedValue     = valueSet{"probe:queued:", 1, 100} // pipelines of large transactions lock it
	smallHashFields = valueSet{"field:", 50, 100}
)

func setSmallField(field, value string) []any { return []any{"HSET", "probe:hash", field, value} }
func getSmallField(field, _ string) []any     { return []any{"HGET", "probe:hash", field} }

// pressureProbe is a light client.
type pressureProbe struct {
	name      string
	run       func(ctx context.Context, db *redis.Client, n int) error
	keepsPace bool // it must complete a third as many rounds as the first probe
	sharesKey bool // a load uses its key, so it retries after contention

	rounds        int          // that ended before the last load
	underPressure atomic.Int64 // rounds that ended while all loads ran
}

func listPressureProbes() []*pressureProbe {
	return []*pressureProbe{
		{name: "100 B", run: valueSet{"probe:tiny:", 1, 100}.writeAndRead},
		{name: "10 kB", run: valueSet{"probe:medium:", 1, 10_000}.writeAndRead, keepsPace: true},
		{name: "100 kB", run: valueSet{"probe:large:", 1, 100_000}.writeAndRead, keepsPace: true},
		{name: "300 kB", run: valueSet{"probe:larger:", 1, 300_000}.writeAndRead, keepsPace: true},
		{name: "2 MB", run: valueSet{"probe:huge:", 1, 2_000_000}.writeAndRead},
		{name: "a locked key", run: lockedValue.writeAndRead, sharesKey: true},
		{name: "a key behind a pipeline", run: queuedValue.writeAndRead, sharesKey: true},
		{name: "pipelined HGETs", run: smallHashFields.pipeline(smallHashFields.count, getSmallField)},
	}
}

func (s valueSet) writeAndRead(ctx context.Context, db *redis.Client, n int) error {
	return errors.Join(s.pipeline(1, setValue)(ctx, db, n), s.pipeline(1, getValue)(ctx, db, n))
}

func (p *pressureProbe) lacksProgress() bool { return p.underPressure.Load() < minProbeRounds }

// repeat runs rounds until the loads have ended.
func (p *pressureProbe) repeat(t *testing.T, db *redis.Client, pressureEnded, loadsEnded *atomic.Bool) {
	var longest time.Duration
	time.Sleep(probeDelay)
	for began := time.Now(); !loadsEnded.Load(); began = time.Now() {
		err := p.run(t.Context(), db, 0)
		for p.sharesKey && isContention(err) && time.Since(began) < maxPressureWait {
			time.Sleep(probePause)
			err = p.run(t.Context(), db, 0)
		}
		longest = max(longest, time.Since(began))
		if err != nil {
			t.Errorf("probe of %s: %v", p.name, err)
			break
		}
		if !pressureEnded.Load() {
			p.underPressure.Add(1)
		}
		if !loadsEnded.Load() {
			p.rounds++
		}
		time.Sleep(probePause)
	}
	t.Logf("probe of %s: %d rounds, %d under pressure, the longest in %.2f s", p.name, p.rounds, p.underPressure.Load(), longest.Seconds())
}

func checkProbes(t *testing.T, probes []*pressureProbe) {
	for _, p := range probes {
		if p.lacksProgress() {
			t.Errorf("the probe of %s has %d rounds under pressure, want %d", p.name, p.underPressure.Load(), minProbeRounds)
		}
		if p.keepsPace && 3*p.rounds < probes[0].rounds {
			t.Errorf("the probe of %s has %d rounds, the smallest %d", p.name, p.rounds, probes[0].rounds)
		}
	}
}
