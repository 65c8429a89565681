package rediscompat

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runFullCache writes as much as its volume holds before the event, and again after it. Eviction runs in the
// background, so the numbers of errors and of keys vary. The measures are therefore thresholds.
func runFullCache(t *testing.T, r *trial) outcome {
	const (
		volumeBytes = 120 << 20
		pageBytes   = 200_000
		capacity    = volumeBytes / pageBytes
		pages       = 2 * capacity
	)
	volume := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", volume, "tmpfs", 0, fmt.Sprint("size=", volumeBytes)))
	t.Cleanup(func() { _ = syscall.Unmount(volume, syscall.MNT_DETACH) })
	r.start(t, volume, "--save", "", "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	noise := make([]byte, pages+pageBytes)
	rand.Read(noise)
	render := func(page int) []byte { return noise[page:][:pageBytes] }

	refused := map[int]bool{} // by page
	for page := range pages {
		if page == capacity {
			r.disturb(t, r.reconnect)
		}
		err := require.Poll(t.Context(), giveUpTime, func() bool {
			err := r.db.Set(t.Context(), fmt.Sprint(page), render(page), 0).Err()
			if err != nil {
				refused[page] = true
			}
			return err == nil
		})
		if err != nil {
			return outcome{"refused for good": 1, "refused often": 1}
		}
	}
	r.awaitRecovery(t)
	seen, hits := outcome{}, 0
	for page := range pages {
		value, err := r.db.Get(t.Context(), fmt.Sprint(page)).Result()
		if !errors.Is(err, redis.Nil) {
			hits++
			seen.countIf("unreadable", value != string(render(page)))
		}
	}
	seen.countIf("refused often", len(refused) > pages/10)
	seen.countIf("mostly empty", hits < capacity/4)
	return seen
}

// runOneWayProducer sends each job on a new connection, and reads no reply, as a shell script does.
func runOneWayProducer(t *testing.T, r *trial) outcome {
	const (
		batch = 9
		pause = 100 * time.Millisecond //lint:duration it keeps the jobs from sharing one sync
	)
	styles := []struct {
		prefix string
		hangUp func(*net.TCPConn) error
	}{
		{"", (*net.TCPConn).Close},
		{"", (*net.TCPConn).CloseWrite},
		{"CLIENT REPLY OFF\r\n", (*net.TCPConn).Close},
	}
	sent := 0
	sendBatch := func() {
		for range batch {
			conn, style := require.Dial(t, r.db.Options().Addr), styles[sent%len(styles)]
			require.Success(t)(fmt.Fprintf(conn, "%sRPUSH jobs %d\r\n", style.prefix, sent))
			require.NoError(t, style.hangUp(conn.(*net.TCPConn)))
			sent++
			load.Sleep(t.Context(), pause)
		}
	}
	r.start(t, t.TempDir())
	sendBatch()
	countPushedJobs(t, r, sent) // a store need not accept connections once it stops
	r.disturb(t, r.reconnect)
	sendBatch()
	return countPushedJobs(t, r, sent)
}

// runRetryingClient pushes one job. After each timeout, it closes its connection and sends the job again.
func runRetryingClient(t *testing.T, r *trial) outcome {
	const timeout = time.Second //lint:duration the client is meant to time out
	r.start(t, t.TempDir())
	require.NoError(t, r.db.RPush(t.Context(), "jobs", "first").Err())
	r.disturb(t, r.reconnect)
	limits := []time.Duration{waitTimeout}
	if r.event == diskStall { // other timeouts would only measure the machine
		limits = []time.Duration{timeout, timeout, timeout, waitTimeout}
	}
	var err error
	for _, limit := range limits {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		err = r.db.RPush(ctx, "jobs", "second").Err()
		cancel()
		if err == nil {
			break
		}
	}
	seen := countPushedJobs(t, r, 2)
	seen.countIf("refused", err != nil)
	return seen
}

// countPushedJobs waits for the given number of distinct jobs in the list "jobs", and counts what is wrong with it.
func countPushedJobs(t *testing.T, r *trial, sent int) (seen outcome) {
	r.awaitRecovery(t)
	_ = require.Poll(t.Context(), giveUpTime, func() bool { // a timeout shows as lost jobs
		jobs := r.db.LRange(t.Context(), "jobs", 0, -1).Val()
		slices.Sort(jobs)
		distinct := len(slices.Compact(jobs))
		seen = outcome{"lost": sent - distinct, "repeated": len(jobs) - distinct}
		return distinct == sent
	})
	return seen
}

// requiredSettings has a pattern for each line of CONFIG GET or INFO that a program may need before it trusts a store.
var requiredSettings = []string{
	"appendonly:yes", "appendfsync:(always|everysec)", "aof_enabled:1",
	"aof_last_write_status:ok", "rdb_last_bgsave_status:ok", "loading:0",
	"maxmemory-policy:noeviction", "maxmemory_policy:noeviction",
	"role:master", "redis_mode:standalone", "cluster_enabled:0", `redis_version:([7-9]|\d\d)\..*`,
	"timeout:0", "databases:16", `maxclients:\d{4,}`,
	"notify-keyspace-events:(Ex|xE)", // the program has set it
}

// runSettingsCheck counts how often each of requiredSettings is unmet: before, during and after the event.
func runSettingsCheck(t *testing.T, r *trial) outcome {
	seen := outcome{}
	checkSettings := func() {
		lines := strings.Split(r.db.Info(t.Context()).Val(), "\r\n")
		for name, value := range r.db.ConfigGet(t.Context(), "*").Val() {
			lines = append(lines, name+":"+value)
		}
		for _, pattern := range requiredSettings {
			isMet := slices.ContainsFunc(lines, regexp.MustCompile("^"+pattern+"$").MatchString)
			seen.countIf("lacks "+pattern, !isMet)
		}
	}
	r.start(t, t.TempDir())
	require.NoError(t, r.db.ConfigSet(t.Context(), "notify-keyspace-events", "Ex").Err())
	checkSettings()
	r.disturb(t, r.reconnect)
	checkSettings()
	err := r.db.Set(t.Context(), "checked", 1, 0).Err()
	seen.countIf("refused", err != nil)
	r.awaitRecovery(t)
	checkSettings()
	return seen
}
