package integration

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Workers that pause with unread jobs keep their connections and their jobs. Half of them use TLS.
func TestSpoolKeepsJobsOfPausedWorkers(t *testing.T) {
	t.Parallel()
	type layout struct {
		routers   int
		redeliver bool
	}
	for _, pause := range selectLayouts(4*time.Second, 30*time.Second) { //lint:duration the workers' pause
		for _, l := range append(selectLayouts(layout{0, true}, layout{0, false}), selectLayouts(layout{3, false}, layout{3, true})...) {
			t.Run(fmt.Sprintf("%s,redeliver=%t,%v", layoutNames[l.routers], l.redeliver, pause), func(t *testing.T) {
				t.Parallel()
				r := startSpoolRig(t, l.routers, t.TempDir())
				if l.redeliver {
					r.do("CONFIG", "SET", "redeliver", "jobs*")
				}
				r.checkPausedWorkers(pause, l.redeliver)
			})
		}
	}
}

func (r spoolRig) checkPausedWorkers(pause time.Duration, redelivers bool) {
	jobs := 3
	if r.routes[0].proxied { // the follower's sockets hold jobs too
		jobs = 6
	}
	queues, payload := numberedKeys("jobs", pausedClients), generateValue(0, 2<<20)
	formatJob := func(queue string, n int) string { return fmt.Sprint(queue, "/", n) + payload }
	for _, queue := range queues {
		for n := range jobs {
			r.do("RPUSH", queue, formatJob(queue, n))
		}
	}
	workers := r.dialMany("worker")
	for i, c := range workers {
		c.send(strings.Repeat("BLPOP "+queues[i]+" 0\r\n", jobs))
	}
	r.awaitLastPop(queues)
	<-time.After(pause)
	if !redelivers { // otherwise the sockets may hold all the jobs that may await their receipt
		r.awaitSpooled()
	}
	var reading sync.WaitGroup
	for i, c := range workers {
		reading.Go(func() {
			for n := range jobs {
				c.expectRepeated(formatArray(queues[i], formatJob(queues[i], n)), 1)
			}
		})
	}
	reading.Wait()
	for _, c := range workers {
		c.send("QUIT\r\n") // confirms the last job
		c.wantRest("+OK\r\n")
	}
	require.Eventually(r, "all jobs to be confirmed", func() bool { return r.metric("ds_jobs_in_delivery") == 0 })
	require.Equal(r, r.metric("ds_jobs_returned_total"), 0)
	left, err := r.admin.Exists(r.Context(), queues...).Result()
	require.NoError(r, err)
	require.Equal(r, left, 0)
}

// awaitLastPop waits until the queues stop shrinking. The router notices a pause only once the sockets are full.
func (r spoolRig) awaitLastPop(queues []string) {
	pace := time.Tick(300 * time.Millisecond)
	for before, jobs := int64(-1), int64(0); jobs != before; {
		<-pace
		before, jobs = jobs, 0
		for _, queue := range queues {
			jobs += r.admin.LLen(r.Context(), queue).Val()
		}
	}
}

// pipelinePart is a sequence of commands and their replies.
type pipelinePart struct{ commands, replies string }

// A pipeline completes although its client sends all of it before it reads, as redis-py does.
func TestSpoolCompletesUnreadPipelines(t *testing.T) {
	runSpoolLayouts(t, func(r spoolRig) {
		gets, pairs, list := r.prepareShortGets(), formatPairs(), r.prepareLongRange()
		for _, p := range []struct {
			name        string
			first, part pipelinePart
			times       int // at 100 %, which exceeds the budgets and the sockets' buffers
		}{
			{name: "gets", part: gets, times: 5000},
			{name: "pairs", part: pairs, times: 60},
			{name: "lrange", first: list, part: pairs, times: 60},
		} {
			for _, percent := range append([]int{5, 20}, selectLayouts(100, 10, 50, 200, 1000)...) {
				r.run(fmt.Sprint(p.name, ",", percent), func(r endRig) {
					c, times := r.dial(r.routes[0], p.name), p.times*percent/100
					c.send(p.first.commands)
					require.NoError(r, c.sendRepeated(p.part.commands, times))
					c.expectRepeated(p.first.replies, 1)
					c.expectRepeated(p.part.replies, times)
				})
			}
		}
	})
}

// prepareShortGets returns 100 GETs of 100 bytes.
func (r spoolRig) prepareShortGets() (p pipelinePart) {
	for n := range 100 {
		key, value := fmt.Sprintf("session:%064d", n), generateValue(n, 100)
		r.do("SET", key, value)
		p.commands += formatArray("GET", key)
		p.replies += formatBulk(value)
	}
	return p
}

// formatPairs returns ten SETs of 100 kB, each followed by a GET of its value.
func formatPairs() (p pipelinePart) {
	for n := range 10 {
		key, value := fmt.Sprint("page", n%5), generateValue(n, 100_000)
		p.commands += formatArray("SET", key, value) + formatArray("GET", key)
		p.replies += "+OK\r\n" + formatBulk(value)
	}
	return p
}

// prepareLongRange returns an LRANGE of 16 MB, which the router streams.
func (r spoolRig) prepareLongRange() pipelinePart {
	elements := make([]string, 16_000)
	for n := range elements {
		elements[n] = generateValue(n, 1000)
	}
	for batch := range slices.Chunk(elements, 1000) {
		require.NoError(r, r.admin.RPush(r.Context(), "list", batch).Err())
	}
	return pipelinePart{"LRANGE list 0 -1\r\n", formatArray(elements...)}
}

// Values of every size are served beside paused transfers. These resume only afterwards, so a command that waits for
// one of them can complete only by its disconnection.
func TestSpoolServesAllSizesBesidePausedTransfers(t *testing.T) {
	runSpoolLayouts(t, func(r spoolRig) {
		const sentFirst = smallMaxValue * 3 / 4
		file := r.setFiles()
		uploads, keys := r.dialMany("upload"), numberedKeys("upload", pausedClients)
		for i, c := range uploads {
			c.send(formatArray("SET", keys[i], file)[:sentFirst])
		}
		downloads, requests := r.requestDownloads()
		replies := strings.Repeat(formatBulk(file), requests)
		for _, c := range downloads {
			require.ReadText(r, c, replies[:1])
		}

		r.checkDoublingSizes()

		for i, c := range uploads {
			c.send(formatArray("SET", keys[i], file)[sentFirst:] + formatArray("GET", keys[i]))
			require.ReadText(r, c, "+OK\r\n")
			c.expectRepeated(formatBulk(file), 1)
		}
		for _, c := range downloads {
			c.expectRepeated(replies[1:], 1)
		}
	})
}

func (r spoolRig) checkDoublingSizes() {
	c := r.dial(r.routes[0], "light")
	for size := 1 << 10; size <= smallMaxValue; size *= 2 {
		first, second := generateValue(1, size), generateValue(2, size)
		for _, p := range []pipelinePart{
			{formatArray("SET", "light", first), "+OK\r\n"},
			{"GET light\r\n", formatBulk(first)},
			{"MULTI\r\n" + formatArray("SET", "light", second) + "EXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"},
			{"GET light\r\n", formatBulk(second)},
		} {
			c.send(p.commands)
			require.ReadText(r, c, p.replies)
		}
	}
}

// A pipeline whose commands exceed the spool's limit ends before the stall timeout, and the log names the cause.
func TestSpoolLimitEndsPipeline(t *testing.T) {
	t.Parallel()
	r, value := startSpoolRigOnSmallDisk(t), generateValue(0, 100_000)
	r.do("SET", "page", value)
	pair := formatArray("GET", "page") + formatArray("SET", "page", value, "NX") // stores nothing
	err := r.dial(r.routes[0], "pipeline").sendRepeated(pair, 5000)
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the router has not closed the connection: %v", err)
	}
	reason := regexp.MustCompile(`reason\W+[^"]*spool`)
	require.Eventually(t, "the log to name the spool", func() bool { return slices.ContainsFunc(r.leader.Log(), reason.MatchString) })
	require.Eventually(t, "an empty spool", func() bool { return r.metric(spoolGauge) == 0 })
	r.do("SET", "page", value)
}

// Writes fill a disk about as far beside paused readers as without them.
func TestSpoolYieldsDiskToData(t *testing.T) {
	t.Parallel()
	countWrites := func(withReaders bool) int {
		r := startSpoolRigOnSmallDisk(t)
		defer r.leader.Kill()
		r.setFiles()
		if withReaders {
			r.requestDownloads()
			r.awaitSpooled()
		}
		for n := 0; ; n++ {
			if err := r.admin.Set(t.Context(), fmt.Sprint("key", n), generateValue(n, 256<<10), 0).Err(); err != nil {
				t.Logf("%d writes, with %.0f bytes left in the spool: %v", n, r.metric(spoolGauge), err)
				require.ErrorContains(t, err, "OOM")
				return n
			}
		}
	}
	if alone, beside := countWrites(false), countWrites(true); beside < alone*9/10 {
		t.Errorf("the disk took %d writes beside paused readers, and %d without them", beside, alone)
	}
}

// The spool holds bytes only while clients pause.
func TestSpoolGauge(t *testing.T) {
	runSpoolLayouts(t, func(r spoolRig) {
		file := r.setFiles()
		var reading sync.WaitGroup
		defer reading.Wait()
		var hasRead atomic.Bool
		reading.Go(func() {
			defer hasRead.Store(true)
			for range 10 {
				if err := r.admin.Get(r.Context(), "file0").Err(); err != nil {
					r.Error(err)
				}
			}
		})
		require.Eventually(r, "a client that reads at once", func() bool {
			require.Equal(r, r.metric(spoolGauge), 0)
			return hasRead.Load()
		})

		downloads, requests := r.requestDownloads()
		r.awaitSpooled()
		for _, c := range downloads {
			reading.Go(func() { c.expectRepeated(formatBulk(file), requests) })
		}
		reading.Wait()
		require.Eventually(r, "an empty spool", func() bool { return r.metric(spoolGauge) == 0 })
	})
}
