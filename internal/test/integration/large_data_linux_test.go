package integration

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

const (
	bulkKeys = 10_000
	// bulkDB is a database that the background load does not use.
	bulkDB = 6
)

// TestDataLargerThanMemory reads values from disk while servers are killed and one of them has corrupt
// values. No read may return a wrong value, and all values must be readable at the end. It needs real
// syncs for dropPageCache.
//
//test:syncs
func TestDataLargerThanMemory(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for i, p := range s.Servers {
			p.Kill()
			p.Args = append(p.Args, "--memory-limit", "32MiB") // leaves no memory for the value cache
			s.start(i)
		}
		s.awaitInSync()
		client := s.connect(bulkDB)
		s.forEachBulkKey(client, func(p redis.Pipeliner, key int) { p.Set(s.ctx, bulkKey(key), bulkValue(key), 0) }, nil)

		s.Servers[1].Kill()
		damaged := s.damageValues(s.Servers[1].Dir)
		sinceDamage := s.Servers[1].LogPosition()
		s.start(1)
		s.awaitInSync()
		for _, victim := range []int{0, 2, 1} {
			s.dropPageCache()
			stop := s.startBulkReaders()
			s.Servers[victim].Kill()
			s.awaitProgress()
			s.start(victim)
			s.awaitInSync()
			stop()
		}
		s.awaitLogAfter(s.Servers[1], sinceDamage, "is corrupt")
		answers := s.forEachBulkKey(client, func(p redis.Pipeliner, key int) { p.Get(s.ctx, bulkKey(key)) }, checkBulkValue)
		if answers != bulkKeys {
			s.Errorf("%d of %d keys have their value, %d of which were damaged on one disk", answers, bulkKeys, damaged)
		}
		require.NoError(s.T, client.FlushDB(s.ctx).Err())
	})
}

func bulkKey(n int) string { return fmt.Sprintf("much:%d", n) }

func bulkValue(n int) string { return strings.Repeat(fmt.Sprintf("%08d", n), 128) }

// checkBulkValue returns an error if a successful reply has the wrong value.
func checkBulkValue(key int, c redis.Cmder) error {
	if got, ok := c.(*redis.StringCmd); ok && got.Err() == nil && got.Val() != bulkValue(key) {
		return fmt.Errorf("key %d is %.40q", key, got.Val())
	}
	return nil
}

// forEachBulkKey sends a command for every key, retrying each pipeline until it succeeds. It returns the
// number of correct replies.
func (s *scenario) forEachBulkKey(client *redis.Client, do func(redis.Pipeliner, int), check func(int, redis.Cmder) error) (right int) {
	s.Helper()
	const page = 500
	for from := 0; from < bulkKeys; from += page {
		s.until(fmt.Sprintf("keys from %d on are answered", from), func(ctx context.Context) (bool, string) {
			p := client.Pipeline()
			for key := from; key < from+page; key++ {
				do(p, key)
			}
			list, err := p.Exec(ctx)
			for i, c := range list {
				if check != nil {
					require.NoError(s.T, check(from+i, c))
				}
			}
			return err == nil, fmt.Sprint(err)
		})
		right += page
	}
	return right
}

// startBulkReaders runs clients that read the keys until stop is called. Errors are tolerated, wrong values
// are not.
func (s *scenario) startBulkReaders() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var readers sync.WaitGroup
	for reader := range 4 {
		readers.Go(func() {
			client := s.connect(bulkDB)
			for n := reader; load.Sleep(ctx, 2*time.Millisecond); n += 4 * 31 {
				p := client.Pipeline()
				for i := range 16 {
					p.Get(ctx, bulkKey((n+i)%bulkKeys))
				}
				list, _ := p.Exec(ctx)
				for i, c := range list {
					if err := checkBulkValue((n+i)%bulkKeys, c); err != nil {
						s.Error(err)
					}
				}
			}
		})
	}
	return func() {
		cancel()
		readers.Wait()
	}
}

// damageValues corrupts every tenth value on the disk of a stopped server.
func (s *scenario) damageValues(dir string) (count int) {
	s.Helper()
	volume, err := valuelog.Open(dir, valuelog.Options{})
	require.NoError(s.T, err)
	type place struct {
		file string
		at   int64
	}
	var places []place
	for key := 0; key < bulkKeys; key += 10 {
		if file, at := volume.Locate(bulkDB, []byte(bulkKey(key))); file != "" {
			places = append(places, place{file, at})
		}
	}
	require.NoError(s.T, volume.Close())
	for _, p := range places {
		f, err := os.OpenFile(p.file, os.O_RDWR, 0)
		require.NoError(s.T, err)
		_, err = f.WriteAt(bytes.Repeat([]byte("rot"), 10), p.at+100)
		require.NoError(s.T, err)
		require.NoError(s.T, f.Close())
	}
	return len(places)
}

// dropPageCache evicts the servers' files from the page cache, so that reads go to the disk, unless it is a
// tmpfs.
func (s *scenario) dropPageCache() {
	s.Helper()
	for _, p := range s.Servers {
		logs, err := filepath.Glob(filepath.Join(p.Dir, "*.log"))
		require.NoError(s.T, err)
		for _, name := range logs {
			f, err := os.Open(name)
			if err != nil { // removed concurrently
				continue
			}
			_ = unix.Fsync(int(f.Fd())) // dirty pages are not evicted
			require.NoError(s.T, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
			require.NoError(s.T, f.Close())
		}
	}
}
