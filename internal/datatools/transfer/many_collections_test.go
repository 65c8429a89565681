package transfer_test

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
)

// requestCounter counts the writes that contain a command. A client needs one for each round trip.
type requestCounter struct {
	io.Writer
	count *atomic.Int64
}

func (r requestCounter) Write(p []byte) (int, error) {
	if string(p) != "*1\r\n$4\r\nPING\r\n" { // the number of keepalives depends on the time
		r.count.Add(1)
	}
	return r.Writer.Write(p)
}

// countRequests returns the address of a proxy for a store.
func countRequests(t *testing.T, to transfer.Address, count *atomic.Int64) transfer.Address {
	return transfer.Address{User: to.User, Password: to.Password, Host: require.Serve(t, require.Listen(t), func(client net.Conn) {
		if store, err := net.Dial("tcp", to.Host); err == nil {
			go func() { _, _ = io.Copy(requestCounter{store, count}, client); store.Close() }()
			_, _ = io.Copy(client, store)
		}
	})}
}

// runForEach runs a command n times in a pipeline, each time with the number in place of "#" in its key.
func runForEach(t *testing.T, db *redis.Client, n int, line string) {
	t.Helper()
	words := strings.Split(line, " ")
	_, err := db.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for i := range n {
			args := []any{words[0], strings.Replace(words[1], "#", fmt.Sprint(i), 1)}
			for _, word := range words[2:] {
				args = append(args, word)
			}
			p.Do(t.Context(), args...)
		}
		return nil
	})
	require.NoError(t, err)
}

// There are more collections than the router's budget has room for snapshots, and all change during the
// backup. The medium ones need several slices. None may cost a round trip of its own.
func TestManyChangingCollections(t *testing.T) {
	t.Parallel()
	const small, medium, maxRequests = 4200, 25, 400
	c := startStore(t, embed.RouterConfig{LargeBudget: 4 << 20, Databases: 16})
	db := connect(t, c)
	runForEach(t, db, small, "RPUSH small:# a")
	runForEach(t, db, medium, "RPUSH list:#"+numbered(" %d", 4100))
	runForEach(t, db, medium, "HSET hash:#"+numbered(" f%[1]d %01000[1]d", 70))
	runForEach(t, db, medium, "SADD set:#"+numbered(" %01000d", 70))
	runForEach(t, db, medium, "ZADD zset:#"+numbered(" 0.%[1]d %01000[1]d", 70))
	for i := range 3 {
		runForEach(t, db, medium, fmt.Sprintf("XADD stream:# * f %040000d", i))
	}
	o, changed := quiet(), false
	o.Progress = func(done, _ int64) {
		if changed || done < small+5*medium {
			return
		}
		changed = true
		runForEach(t, db, small, "RPUSH small:# b")
		for _, line := range []string{"LPOP list:#", "HSET hash:# f1 v", "SADD set:# m", "ZADD zset:# 1 m", "XADD stream:# * f v"} {
			runForEach(t, db, medium, line)
		}
	}
	var requests atomic.Int64
	path := filepath.Join(t.TempDir(), "b.rdb")
	_, err := transfer.Backup(t.Context(), countRequests(t, addressWithoutFeed(t, c), &requests), path, o)
	if t.Log(requests.Load(), "requests"); err != nil || !changed || requests.Load() > maxRequests {
		t.Fatalf("changed: %v, %d requests: %v", changed, requests.Load(), err)
	}
	theirs, _ := startRedis(t, "--dir", filepath.Dir(path), "--dbfilename", "b.rdb")
	assertSameKeys(t, "the backup", readAllKeys(t, db), readAllKeys(t, theirs))
}

// A connection gets snapshots until they fill their share of the budget, which is 4 MiB here. Other
// connections still get theirs, and dropped ones make room.
func TestSnapshotsAreLimitedByMemory(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{LargeBudget: 16 << 20})
	db, ctx := connect(t, c), t.Context()
	run(t, db, "RPUSH list a")
	first := db.Conn()
	defer first.Close()
	replies, err := first.Pipelined(ctx, func(p redis.Pipeliner) error {
		for range 7000 {
			p.Do(ctx, "DS", "SNAPSHOT", "TAKE", "list")
		}
		return nil
	})
	granted := slices.IndexFunc(replies, func(r redis.Cmder) bool { return r.Err() != nil })
	if granted < 5000 || !strings.Contains(fmt.Sprint(err), "too many open snapshots") {
		t.Fatalf("%d snapshots, then %v", granted, err)
	}
	id := replies[0].(*redis.Cmd).Val().([]any)[0]
	require.NoError(t, first.Do(ctx, "DS", "SNAPSHOT", "DROP", id).Err())
	require.NoError(t, first.Do(ctx, "DS", "SNAPSHOT", "TAKE", "list").Err())
	run(t, db, "DS SNAPSHOT TAKE list")
}

// The snapshot of a flat document holds its whole text in the router. A backup must do with few at a time.
//
//test:large
func TestSnapshotsOfLongDocumentsAreLimited(t *testing.T) {
	t.Parallel()
	const documents = 60
	c := startStore(t, embed.RouterConfig{LargeBudget: 4 << 20, MaxValue: 1 << 20})
	db := connect(t, c)
	runForEach(t, db, documents, `JSON.SET document:# $ "`+strings.Repeat("v", 100_000)+`"`)
	conn := db.Conn()
	var err error
	for i := 0; i < documents && err == nil; i++ {
		err = conn.Do(t.Context(), "DS", "SNAPSHOT", "TAKE", "document:0").Err()
	}
	require.ErrorContains(t, err, "too many open snapshots")
	result, err := transfer.Backup(t.Context(), addressWithoutFeed(t, c), filepath.Join(t.TempDir(), "b.rdb"), quiet())
	require.NoError(t, err)
	require.Equal(t, result.Keys, documents)
	require.NoError(t, conn.Close())
}
