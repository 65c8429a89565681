package migrate_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/migrate"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// numbered returns the format for each number below n.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// fillCollections writes a small and a large collection of each type.
func (s *server) fillCollections() {
	for size, n := range map[string]int{"small": 3, "large": 2100} {
		s.do(0, "RPUSH %s:list%s", size, numbered(" %d", n))
		s.do(0, "HSET %s:hash%s", size, numbered(" f%[1]d \xff%[1]d", n))
		s.do(0, "SADD %s:set%s", size, numbered(" %d", n))
		s.do(0, "ZADD %s:zset inf a -0 b%s", size, numbered(" 0.1%[1]d m%[1]d", n))
		s.do(0, "EXPIREAT %s:hash 4000000000", size)
	}
	s.do(0, "ZREM small:zset b") // the store has no -0, which only the digests tolerate
	s.do(0, "ZADD large:zset 1 b")
}

func (m *migration) verify(equal int64, differences ...string) {
	m.t.Helper()
	v, err := m.Verify(m.t.Context())
	if err != nil || v.Equal != equal {
		m.t.Fatal(v, err)
	}
	assertTexts(m.t, v.Differences.Describe(), differences...)
}

func TestCollectionsAreCopiedAndFollowed(t *testing.T) {
	withEachMethod(t, testCollectionsAreCopiedAndFollowed)
}

func testCollectionsAreCopiedAndFollowed(t *testing.T, by method) {
	source, store := startPair(t)
	source.fillCollections()
	store.do(0, "RPUSH small:list old")
	store.do(0, "SET large:set old")
	m := newMigration(t, source.addr, store.addr, by, replace).start().awaitSync()
	assertSame(t, source.contents(1), store.contents(1))
	for _, line := range []string{
		"LMOVE large:list large:list LEFT RIGHT", "HSET large:hash f1 new", "PERSIST large:hash", "SET large:set string", "RENAME large:zset small:set",
		"ZADD small:zset -0 zero", "DEL small:hash",
	} {
		source.do(0, "%s", line)
	}
	m.awaitSync()
	store.do(0, "RPOP small:list") // a worker has switched
	source.do(0, "LPUSH small:list late")
	m.cutOver(`1 key that changed on both sides: "small:list"`)
	m.verify(5, `1 key with a different value: "small:list"`)
	store.do(0, "LMOVE large:list large:list LEFT RIGHT")
	store.do(0, "ZINCRBY small:set 1e-9 m7")
	store.do(0, "HSET large:hash f1 \xff2 f2 new")
	m.verify(2, "4 keys with a different value")
}

// A store as the source is read from snapshots; a Redis without RESP3 and MEMORY returns other replies.
func TestCollectionsFromOtherSources(t *testing.T) {
	t.Parallel()
	for _, source := range []*server{startStore(t, embed.RouterConfig{}), startRedis(t, "--rename-command", "HELLO", "", "--rename-command", "MEMORY", "").server} {
		store := startStore(t, embed.RouterConfig{MaxValue: 5000})
		source.fillCollections()
		newMigration(t, source.addr, store.addr).start().awaitSync().cutOver()
		assertSame(t, source.contents(1), store.contents(1))
	}
}

// The connection to the store breaks again and again in the middle of a list.
func TestLostConnectionDoublesNoElement(t *testing.T) {
	t.Parallel()
	source, store := startRedis(t), startStore(t, embed.RouterConfig{MaxValue: 5000})
	source.do(0, "RPUSH queue%s", numbered(" %020d", 2000))
	link := startProxy(t, store.addr)
	m := newMigration(t, source.addr, link.Addr())
	m.check()
	link.Up(faultproxy.Rules{ResetAfter: 20_000})
	m.startCopy().awaitNote("reconnecting")
	if store.do(0, "EXISTS queue") != "0" {
		t.Error("a part of the list has its name")
	}
	link.Heal()
	m.awaitSync().cutOver()
	assertSame(t, source.contents(1), store.contents(1))
}

// A list whose elements move is read with one command. If it is too large for that, the copy waits, and does
// not claim to be complete.
func TestBusyLists(t *testing.T) {
	source, store := startPair(t)
	const jobs = 3000
	source.do(0, "RPUSH queue%s", numbered(" %d", jobs))
	source.do(0, "RPUSH huge%s", numbered(" %d", 200_001))
	ctx, stop := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	db := source.db(0)
	worker.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			db.Eval(ctx, "redis.call('RPOPLPUSH', 'queue', 'queue') return redis.call('LPUSH', 'huge', ARGV[1])", nil, i)
		}
	})
	m := newMigration(t, source.addr, store.addr).start()
	m.awaitNote(`the list "huge"`)
	require.Eventually(t, "the queue", func() bool { return store.do(0, "EXISTS queue") == "1" })
	distinct := map[string]bool{}
	for _, job := range store.db(0).LRange(ctx, "queue", 0, -1).Val() {
		distinct[job] = true
	}
	if s := m.Status(); len(distinct) != jobs || s.Phase == migrate.Following && store.do(0, "EXISTS huge") == "0" {
		t.Errorf("the store has %d distinct jobs; %+v", len(distinct), s)
	}
	stop()
	worker.Wait()
	source.do(0, "LTRIM huge -1 -1")
	m.awaitSync().cutOver()
	assertSame(t, source.contents(1), store.contents(1))
}
