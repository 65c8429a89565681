package rediscompat

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestHueysSharedConnections replays the orders in which the threads of Huey use their pool. The connections are called
// a and b. Each case has its own store, because the router counts the pushes of all databases.
func TestHueysSharedConnections(t *testing.T) {
	t.Parallel()
	const (
		pop      = "a BRPOP QUEUE 0.01\n"
		poll     = "a EVALSHA SHA 1 QUEUE 1799160002\n"
		push     = " LPUSH huey.redis.shop JOB\n"
		schedule = " ZADD huey.schedule.shop 1 JOB"
		store    = " HSET huey.results.shop " + hueyID + " 1"

		expiringCheck = "a MGET huey.r.shop.r:" + hueyID + " huey.r.shop.rt:shop.invoice\n"
		otherCheck    = "a HMGET huey.results.shop r:0b6e1c52-3b1e-4c68-8e05-6a7c2f91b3d8 rt:shop.invoice\n"
		oldCheck      = "a MULTI\na HGET huey.results.shop r:" + hueyID + "\na EXEC\n" +
			"a MULTI\na HGET huey.results.shop rt:shop.invoice\na EXEC\n"

		shortWindow, longWindow = "2s", "1h"
	)
	worker := replayHuey("", "LPUSH QUEUE JOB", "BRPOP QUEUE 0.01", false)
	compressed := worker
	compressed.element = "\x1f\x8b\x08\x00"
	scheduler := replayHueyScheduler("", "a")
	scheduler.fetch = strings.ReplaceAll(scheduler.fetch, "scheduler ", "a ")
	worker.fetch = strings.ReplaceAll(worker.fetch, "thread ", "a ")
	compressed.fetch = worker.fetch

	kill := func(t *testing.T, s *jobStore, r *replayer) {
		id, err := r.sendLine(t, "a CLIENT ID")
		require.NoError(t, err)
		require.NoError(t, s.db.Do(t.Context(), "CLIENT", "KILL", "ID", id).Err())
	}
	exit := func(_ *testing.T, _ *jobStore, r *replayer) { r.close() }
	wait := func(*testing.T, *jobStore, *replayer) {}
	for name, c := range map[string]struct {
		replay
		window                 string
		before, refused, after string // the commands after the fetch
		end                    func(*testing.T, *jobStore, *replayer)
		returns                bool
	}{
		"another worker pops":              {worker, longWindow, pop, "", "", kill, true},
		"another worker checks and pops":   {worker, longWindow, otherCheck + pop, "", "", kill, true},
		"the worker checks elsewhere":      {worker, shortWindow, pop + "b " + hueyCheck, "", "", wait, false},
		"Huey 2 checks and pops":           {worker, longWindow, oldCheck + pop, "", "", wait, false},
		"RedisExpireHuey checks and pops":  {worker, longWindow, expiringCheck + pop, "", "", wait, false},
		"a compressed task is not checked": {compressed, longWindow, pop, "", "", kill, true},
		"a compressed task is checked":     {compressed, longWindow, otherCheck + pop, "", "", wait, false},

		"scheduling is refused":                         {worker, shortWindow, "", "a" + schedule, pop, wait, true},
		"scheduling is refused elsewhere":               {worker, longWindow, pop, "b" + schedule, "", exit, true},
		"scheduling a compressed task is refused":       {compressed, longWindow, "", "a" + schedule, pop, exit, true},
		"the result is refused":                         {worker, longWindow, "a " + hueyCheck, "a" + store, pop, wait, false},
		"the result is refused after a check elsewhere": {worker, longWindow, "b " + hueyCheck, "a" + store, "", exit, false},

		"a push is refused after a worker's pop": {scheduler, longWindow, "", "a" + push, "", wait, true},
		"a push is refused elsewhere":            {scheduler, longWindow, "", "b" + push, "", wait, true},
		"a result is refused after a push":       {scheduler, longWindow, "b" + push, "b" + store, poll, wait, false},
		"the scheduler pushes elsewhere":         {scheduler, longWindow, "b" + push, "", "", exit, false},
		"the scheduler pushes in a transaction":  {scheduler, longWindow, "b MULTI\nb" + push + "b EXEC", "", "", exit, false},
		"the scheduler skips the task":           {scheduler, longWindow, poll, "", "", wait, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startJobStore(t, "container", "--redeliver-window", c.window)
			s.awaitReads(t)
			c.replay.name = name
			r := newReplayer(t, c.replay, s.db.Options().Addr, 0)
			require.NoError(t, s.db.Set(t.Context(), "ballast", strings.Repeat("x", 1000), 0).Err())
			r.fetchElement(t)
			r.send(t, c.before)
			if c.refused != "" {
				require.NoError(t, s.db.ConfigSet(t.Context(), "maxmemory", "1").Err())
				_, err := r.sendLine(t, c.refused)
				require.ErrorContains(t, err, "OOM")
			}
			r.send(t, c.after)
			c.end(t, s, r)
			s.awaitDeliveries(t)
			r.expectQueued(t, c.returns)
		})
	}
}
