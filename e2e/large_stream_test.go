package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The limits that apply if DS_STREAM_ENTRIES or DS_LIST_JOBS is set. They need an idle machine.
const (
	minShareOfSET = 0.6
	maxStall      = 50 * time.Millisecond
)

// A stream is filled, read at random places, consumed in part and trimmed by half, in containers of 512 MiB.
// DS_STREAM_ENTRIES=20000000 makes it four times as large as each of them.
//
//test:full
func TestStreamLargerThanMemory(t *testing.T) {
	parallelDockerTest(t)
	entries, err := strconv.Atoi(os.Getenv("DS_STREAM_ENTRIES"))
	timed, turn := err == nil, 2*time.Second
	if !timed {
		entries, turn = 10_000, 100*time.Millisecond
	}
	ctx, c := t.Context(), compose(t, "e2e/testdata/small-memory.yml")
	s := largeStream{c, redis.NewClient(&redis.Options{Addr: c.Clients, PoolSize: 60, ReadTimeout: waitTimeout})}
	defer s.db.Close()
	s.fill(entries)

	for _, step := range []struct {
		name    string
		limited bool // by maxStall
		run     func()
	}{
		{"nothing", false, func() { time.Sleep(turn) }},
		{"XRANGE", true, func() { s.readAtRandom(entries) }},
		{"XREADGROUP", false, func() { s.leavePending(entries / 10) }},
		{"XTRIM", true, func() {
			if n := s.db.XTrimMaxLen(ctx, "events", int64(entries/2)); int(n.Val()) != entries-entries/2 {
				t.Errorf("%v", n)
			}
			time.Sleep(turn + time.Duration(entries)*time.Microsecond) // the pages are deleted afterwards, at a limited rate
		}},
	} {
		stall := s.longestWaitDuring(step.run)
		if t.Logf("during %s, another client waits for up to %v", step.name, stall); timed && step.limited && stall > maxStall {
			t.Errorf("%s stalls others for more than %v", step.name, maxStall)
		}
	}
	s.expectEntries(entries-entries/2, "-")

	var sets, adds int64
	for range 3 {
		sets += s.countCommands(turn, func() []any { return []any{"SET", rand.IntN(100_000), eventBody(0)} })
		adds += s.countCommands(turn, func() []any { return []any{"XADD", "events", "*", "body", eventBody(0)} })
	}
	share := float64(adds) / float64(sets)
	if t.Logf("%d XADDs and %d SETs in the same time: %.2f", adds, sets, share); timed && share < minShareOfSET {
		t.Errorf("XADD has less than %v of the rate of SET", minShareOfSET)
	}
	s.expectNoneDied()
}

func (s *store) expectNoneDied() {
	for _, service := range s.Services() {
		if died, err := s.Died(s.ctx, service); died || err != nil {
			s.t.Errorf("%s has died: %v, %v", service, died, err)
		}
	}
}

// largeStream is a store whose key "events" has entry n under the ID 1-n.
type largeStream struct {
	*store
	db *redis.Client
}

func eventBody(n int) string { return fmt.Sprintf("%0100d", n) }

func (s largeStream) fill(entries int) {
	const batch = 10_000
	for first := 0; first < entries; first += batch {
		_, err := s.db.TxPipelined(s.ctx, func(p redis.Pipeliner) error {
			for n := first; n < min(first+batch, entries); n++ {
				p.Do(s.ctx, "XADD", "events", "1-*", "body", eventBody(n))
			}
			return nil
		})
		require.NoError(s.t, err)
	}
}

// expectEntries checks that a range of a hundred entries from start on begins with entry first.
func (s largeStream) expectEntries(first int, start string) {
	read, err := s.db.XRangeN(s.ctx, "events", start, "+", 100).Result()
	if len(read) != 100 {
		s.t.Errorf("XRANGE from %s returns %d entries: %v", start, len(read), err)
	}
	for i, m := range read {
		if m.ID != fmt.Sprint("1-", first+i) || m.Values["body"] != eventBody(first+i) {
			s.t.Errorf("entry %d is %v", first+i, m)
		}
	}
}

func (s largeStream) readAtRandom(entries int) {
	for range 300 {
		first := rand.IntN(entries - 100)
		s.expectEntries(first, fmt.Sprint("1-", first))
	}
}

// leavePending delivers entries to a group, which does not acknowledge them.
func (s largeStream) leavePending(entries int) {
	require.NoError(s.t, s.db.XGroupCreate(s.ctx, "events", "g", "0").Err())
	const batch = 500
	for n := range entries / batch {
		require.NoError(s.t, s.db.Do(s.ctx, "XREADGROUP", "GROUP", "g", n%7, "COUNT", batch, "STREAMS", "events", ">").Err())
	}
	if pending, err := s.db.XPending(s.ctx, "events", "g").Result(); err != nil || int(pending.Count) != entries/batch*batch {
		s.t.Errorf("XPENDING: %v, %v", pending, err)
	}
}

// longestWaitDuring returns the greatest latency of a client that writes another key while run runs.
func (s largeStream) longestWaitDuring(run func()) time.Duration {
	var longest time.Duration
	stop := load.Background(s.ctx, func(ctx context.Context) {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			began := time.Now()
			if err := s.db.Incr(s.ctx, "other").Err(); err != nil {
				s.t.Error(err)
			}
			longest = max(longest, time.Since(began))
		}
	})
	defer stop() // if run ends the test
	run()
	stop()
	return longest
}

// countCommands returns how many commands fifty clients complete in some time.
func (s largeStream) countCommands(duration time.Duration, next func() []any) int64 {
	var clients sync.WaitGroup
	var done atomic.Int64
	end := time.Now().Add(duration)
	for range 50 {
		clients.Go(func() {
			for ; time.Now().Before(end); done.Add(1) {
				if err := s.db.Do(s.ctx, next()...).Err(); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	return done.Load()
}
