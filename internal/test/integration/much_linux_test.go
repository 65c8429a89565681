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

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/load"
)

const (
	muchKeys = 10_000
	// muchDB is a database that the load does not use.
	muchDB = 7
)

// TestValuesOnTheDisks has more data than memory for values: clients read them from the disks, while
// servers are killed, and one of them has values that are damaged. Nobody reads a wrong one, and all are
// whole in the end.
func TestValuesOnTheDisks(t *testing.T) {
	tell(t, func(s *story) {
		for i, p := range s.Servers {
			p.Kill()
			p.Args = append(p.Args, "--max-memory", "32MiB") // which has no room for values
			s.start(i)
		}
		s.inSync()
		client := load.Client(s.Clients(), muchDB)
		defer client.Close()
		s.eachPage(client, func(p redis.Pipeliner, key int) { p.Set(s.ctx, muchKey(key), muchValue(key), 0) }, nil)

		s.Servers[1].Kill()
		damaged := s.damageValues(s.Servers[1].Dir)
		s.start(1)
		s.inSync()
		for _, victim := range []int{0, 2, 1} {
			s.forgetPages()
			stop := s.readMuch()
			s.Servers[victim].Kill()
			s.progress()
			s.start(victim)
			s.inSync()
			stop()
		}
		s.says(s.Servers[1], "is rotten")
		answers := s.eachPage(client, func(p redis.Pipeliner, key int) { p.Get(s.ctx, muchKey(key)) }, isMuch)
		if answers != muchKeys {
			s.Errorf("%d of %d keys have their value, %d of which were damaged on one disk", answers, muchKeys, damaged)
		}
		must(s.T, client.FlushDB(s.ctx).Err())
	})
}

func muchKey(n int) string { return fmt.Sprintf("much:%d", n) }

func muchValue(n int) string { return strings.Repeat(fmt.Sprintf("%08d", n), 128) }

// isMuch tells what is wrong with an answer; nothing is with an error.
func isMuch(key int, c redis.Cmder) error {
	if got, ok := c.(*redis.StringCmd); ok && got.Err() == nil && got.Val() != muchValue(key) {
		return fmt.Errorf("key %d is %.40q", key, got.Val())
	}
	return nil
}

// eachPage does something to all keys, many at a time, until each was answered without an error. It tells
// how many answers were right.
func (s *story) eachPage(client *redis.Client, do func(redis.Pipeliner, int), check func(int, redis.Cmder) error) (right int) {
	s.Helper()
	const page = 500
	for from := 0; from < muchKeys; from += page {
		s.until(fmt.Sprintf("keys from %d on are answered", from), func(ctx context.Context) (bool, string) {
			p := client.Pipeline()
			for key := from; key < from+page; key++ {
				do(p, key)
			}
			list, err := p.Exec(ctx)
			for i, c := range list {
				if check != nil {
					must(s.T, check(from+i, c))
				}
			}
			return err == nil, fmt.Sprint(err)
		})
		right += page
	}
	return right
}

// readMuch reads keys again and again until it is stopped, by several clients. Errors are expected, wrong
// values are not.
func (s *story) readMuch() (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var readers sync.WaitGroup
	for reader := range 4 {
		readers.Go(func() {
			client := load.Client(s.Clients(), muchDB)
			defer client.Close()
			for n := reader; ctx.Err() == nil; n += 4 * 31 {
				p := client.Pipeline()
				for i := range 16 {
					p.Get(ctx, muchKey((n+i)%muchKeys))
				}
				list, _ := p.Exec(ctx)
				for i, c := range list {
					if err := isMuch((n+i)%muchKeys, c); err != nil {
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

// damageValues spoils a few bytes of every tenth value on the disk of a server that is off.
func (s *story) damageValues(dir string) (count int) {
	s.Helper()
	volume, err := valuelog.Open(dir, valuelog.Options{})
	must(s.T, err)
	type place struct {
		file string
		at   int64
	}
	var places []place
	for key := 0; key < muchKeys; key += 10 {
		if file, at := volume.Where(muchDB, []byte(muchKey(key))); file != "" {
			places = append(places, place{file, at})
		}
	}
	must(s.T, volume.Close())
	for _, p := range places {
		f, err := os.OpenFile(p.file, os.O_RDWR, 0)
		must(s.T, err)
		_, err = f.WriteAt(bytes.Repeat([]byte("rot"), 10), p.at+100)
		must(s.T, err)
		must(s.T, f.Close())
	}
	return len(places)
}

// forgetPages has the system forget what it has in memory of the servers' files, so that they are read from
// the disk, if the folder is on one.
func (s *story) forgetPages() {
	s.Helper()
	for _, p := range s.Servers {
		logs, err := filepath.Glob(filepath.Join(p.Dir, "*.log"))
		must(s.T, err)
		for _, name := range logs {
			f, err := os.Open(name)
			if err != nil { // removed meanwhile
				continue
			}
			_ = unix.Fsync(int(f.Fd())) // pages that are not saved stay
			must(s.T, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
			must(s.T, f.Close())
		}
	}
}
