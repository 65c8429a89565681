package stories

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
)

// BenchmarkFilters measures the CPU time of a store and its one client, and the bytes that they write to files and
// sockets, for each item. SET is the control. Use -benchtime 5000x, because log segments are written in large steps.
func BenchmarkFilters(b *testing.B) {
	c := embedtest.New(b, embed.RouterConfig{})
	db := redis.NewClient(&redis.Options{Addr: c.Addr(), ReadTimeout: embedtest.Limit})
	defer db.Close()
	const chunkBytes = 1 << 20
	check(b, db.BFReserve(b.Context(), "10MB", 0.001, 5_400_000).Err())
	for i := range int64(10) {
		check(b, db.BFLoadChunk(b.Context(), "10MB", (i+1)*chunkBytes+1, strings.Repeat("\x11", chunkBytes)).Err())
	}
	check(b, db.BFReserve(b.Context(), "empty1GB", 0.001, 500_000_000).Err())
	next := 0
	measure := func(command, key string, items int) {
		b.Run(command+"/"+key, func(b *testing.B) {
			before, calls := readCosts(b), (b.N+items-1)/items
			for range calls {
				args := []any{command, key}
				for range items {
					next++
					args = append(args, next)
				}
				check(b, db.Do(b.Context(), args...).Err())
			}
			after := readCosts(b)
			b.ReportMetric(float64(after.cpuNanos-before.cpuNanos)/float64(calls*items), "cpu-ns/item")
			b.ReportMetric(float64(after.written-before.written)/float64(calls*items), "written-B/item")
		})
	}
	for _, key := range []string{"growing", "10MB", "empty1GB"} {
		measure("BF.MADD", key, 100)
		measure("SET", "before-"+key, 1) // repeated, because the machine's speed may drift
		measure("BF.ADD", key, 1)
		measure("BF.EXISTS", key, 1)
	}
}

// costs are those of this process so far.
type costs struct{ cpuNanos, written int64 }

func readCosts(b *testing.B) (c costs) {
	var usage syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	c.cpuNanos = usage.Utime.Nano() + usage.Stime.Nano()
	counters, err := os.ReadFile("/proc/self/io")
	check(b, err)
	_, err = fmt.Sscanf(string(counters), "rchar: %d\nwchar: %d", new(int64), &c.written)
	check(b, err)
	return c
}
