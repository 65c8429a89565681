package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// sampleProducers has the entry of the last message in each stream that has producers.
type sampleProducers map[string]string

func lastMessage(stream string) *redis.XAddArgs {
	return &redis.XAddArgs{Stream: stream, ProducerID: "p", IdempotentAuto: true, Values: []any{"last", "message"}}
}

// writeSampleProducers writes a small and a large stream with pairs and a released entry, and one with a retention.
func writeSampleProducers(t *testing.T, db *redis.Client) sampleProducers {
	ctx, ids := t.Context(), sampleProducers{}
	for stream, messages := range map[string]int{"small": 2, "large": 1100, "idle": 0} {
		p := db.Pipeline()
		p.XGroupCreateMkStream(ctx, stream, "g", "0")
		p.XCfgSet(ctx, &redis.XCfgSetArgs{Stream: stream, Duration: 3600, MaxSize: 50})
		for i := range messages {
			p.XAdd(ctx, &redis.XAddArgs{Stream: stream, ProducerID: fmt.Sprint(i % 2), IdempotentID: fmt.Sprint(i), Values: []any{"f", "v"}})
		}
		require.Success(t)(p.Exec(ctx))
		if messages > 0 {
			ids[stream] = db.XAdd(ctx, lastMessage(stream)).Val()
			require.NoError(t, db.Do(ctx, "XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "STREAMS", stream, ">").Err())
			require.NoError(t, db.Do(ctx, "XNACK", stream, "g", "FAIL", "IDS", 1, ids[stream], "FORCE").Err())
		}
	}
	return ids
}

func (ids sampleProducers) check(t *testing.T, db *redis.Client) {
	t.Helper()
	ctx := t.Context()
	for stream, pairs := range map[string]int64{"small": 3, "large": 101, "idle": 0} {
		info, err := db.XInfoStream(ctx, stream).Result()
		require.NoError(t, err)
		require.Equal(t, [3]int64{info.IDMPDuration, info.IDMPMaxSize, info.IIDsTracked}, [3]int64{3600, 50, pairs})
	}
	for stream, id := range ids {
		require.Equal(t, db.XAdd(ctx, lastMessage(stream)).Val(), id)
		require.Equal(t, fmt.Sprint(db.Do(ctx, "XPENDING", stream, "g", id, id, 1).Val()), "[["+id+"  -1 0]]")
	}
}

//test:large
func TestProducersSurviveEveryTool(t *testing.T) {
	t.Parallel()
	config, ctx := embed.RouterConfig{Databases: 1}, t.Context()
	from, to := embedtest.New(t, config).Addr(), embedtest.New(t, config).Addr()
	source, target := connectTo(t, from), connectTo(t, to)
	archived := &archivedStore{t: t, addr: from, dir: t.TempDir()}
	archived.startArchiver()
	archived.awaitListed("restorable from", 1)
	ids := writeSampleProducers(t, source)
	checkAndFlush := func() {
		t.Helper()
		ids.check(t, target)
		require.NoError(t, target.FlushAll(ctx).Err())
	}
	restore := func(args ...string) {
		t.Helper()
		expectDsctl(t, to, exitOK, "", append([]string{"restore"}, args...)...)
		checkAndFlush()
	}

	file := filepath.Join(t.TempDir(), "dump.rdb")
	expectDsctl(t, from, exitOK, "", "backup", "--fast", file)
	restore(file)

	// This user may not read the change feed, so the backup takes snapshots.
	require.NoError(t, source.ACLSetUser(ctx, "nofeed", "on", ">pw", "~?*", "+@all").Err())
	second := filepath.Join(t.TempDir(), "snapshots.rdb")
	expectDsctl(t, from, exitOK, "", "--user", "nofeed", "--password-file", require.WriteTempFile(t, "pw"), "backup", "--fast", second)
	restore(second)

	lines := require.WriteTempFile(t, expectDsctl(t, "", exitOK, `["idmp-pair","0","0",`, "export", file))
	restore(lines)
	expectDsctl(t, "", exitOK, "needs Redis 8.6", "export", file, "--rdb", second+".again")
	restore(second + ".again")
	commands := writeFiles(t, map[string]string{"appendonly.aof": expectDsctl(t, "", exitOK, "", "export", file, "--resp")})
	dev(t, commands, func(addr string) { ids.check(t, connectTo(t, addr)) }, appendOnlyStore(t)...)

	output, status := copyUntilFollowing(t, "--timeout", "1m", "--addr", to, "copy", "--from", "redis://"+from, "--verify")
	if status != exitOK || !strings.Contains(output, "verified equal: 3 keys") {
		t.Fatalf("status %d: %s", status, output)
	}
	checkAndFlush()

	for _, key := range source.Keys(ctx, "*").Val() {
		require.NoError(t, target.Restore(ctx, key, 0, source.Dump(ctx, key).Val()).Err())
	}
	checkAndFlush()

	require.NoError(t, source.FlushAll(ctx).Err())
	archived.awaitListed("flush", 1)
	restore(archived.dir, "--before-flush")
}

// A Redis before 8.6 loads a backup of streams whose pairs have expired, and an export of an earlier backup.
//
//test:large
func TestRedisLoadsStreamsWithExpiredPairs(t *testing.T) {
	t.Parallel()
	addr, backups, exports := embedtest.New(t, embed.RouterConfig{}).Addr(), t.TempDir(), t.TempDir()
	lines := require.WriteTempFile(t, `{"key":"s","type":"stream","value":[["entry","1-0","f","v"],["stream","1-0","0-0",1],`+
		`["group","g","1-0",1],["idmp-retention",5,5],["idmp-pair","p","a","1-0"],["idmp-counters",1,0]]}`)
	expectDsctl(t, addr, exitOK, "", "restore", lines)
	expectDsctl(t, addr, exitOK, "", "backup", filepath.Join(backups, "dump.rdb"))
	expectDsctl(t, "", exitOK, "", "export", lines, "--rdb", filepath.Join(exports, "dump.rdb"))
	for _, dir := range []string{backups, exports} {
		theirs := redis.NewClient(&redis.Options{Network: "unix", Addr: difftest.StartRedis(t, "--dir", dir)})
		defer theirs.Close()
		require.Eventually(t, "Redis to load the dump", func() bool { return theirs.Ping(t.Context()).Err() == nil })
		require.Equal(t, theirs.XLen(t.Context(), "s").Val(), 1)
	}
}
