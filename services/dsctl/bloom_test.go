package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

func readValues(t *testing.T, db *redis.Client) (all []string) {
	t.Helper()
	for _, key := range slices.Sorted(slices.Values(db.Keys(t.Context(), "*").Val())) {
		value, err := testbed.ReadValue(t.Context(), db, key)
		require.NoError(t, err)
		all = append(all, key+" "+value)
	}
	return all
}

//test:large
func TestFiltersSurviveEveryTool(t *testing.T) {
	t.Parallel()
	config, ctx := embed.RouterConfig{Databases: 1, MaxValue: 1 << 20}, t.Context()
	from, to := embedtest.New(t, config).Addr(), embedtest.New(t, config).Addr()
	source, target := connectTo(t, from), connectTo(t, to)
	archived := &archivedStore{t: t, addr: from, dir: t.TempDir()}
	archived.startArchiver()
	archived.awaitListed("restorable from", 1)
	filters := sampledata.Filters("a")
	filters.Write(t, source)
	require.NoError(t, source.Do(ctx, "BF.INSERT", "large", "CAPACITY", 2_000_000, "ITEMS", "x", "y").Err())
	want := readValues(t, source)
	check := func(db *redis.Client) {
		t.Helper()
		filters.Check(t, db)
		require.Equal(t, fmt.Sprint(readValues(t, db)), fmt.Sprint(want))
		require.NoError(t, db.FlushAll(ctx).Err())
	}
	restore := func(args ...string) {
		t.Helper()
		expectDsctl(t, to, exitOK, "", append([]string{"restore"}, args...)...)
		check(target)
	}

	file := filepath.Join(t.TempDir(), "dump.rdb")
	expectDsctl(t, from, exitOK, "", "backup", "--fast", file)
	restore(file)
	restore(file, "--missing", "--match", "*")
	require.NoError(t, target.BFAdd(ctx, "large", "z").Err())
	expectDsctl(t, to, exitOK, `"unmerged": 1`, "--json", "restore", file, "--missing")
	restore(file, "--replace")

	// This user may not read the change feed, so the backup takes snapshots.
	require.NoError(t, source.ACLSetUser(ctx, "nofeed", "on", ">pw", "~?*", "+@all").Err())
	second := filepath.Join(t.TempDir(), "snapshots.rdb")
	expectDsctl(t, from, exitOK, "", "--user", "nofeed", "--password-file", require.WriteTempFile(t, "pw"), "backup", "--fast", second)
	restore(second)

	lines := require.WriteTempFile(t, expectDsctl(t, "", exitOK, `"type":"MBbloom--","value":[["1",{"base64":`, "export", file))
	expectDsctl(t, "", exitOK, "RedisBloom", "export", lines, "--rdb", second+".again")
	restore(second + ".again")
	commands := writeFiles(t, map[string]string{"appendonly.aof": expectDsctl(t, "", exitOK, "", "export", file, "--resp")})
	for dir, flags := range map[string][]string{filepath.Dir(file): smallStore, commands: appendOnlyStore(t)} {
		dev(t, dir, func(addr string) { check(connectTo(t, addr)) }, flags...)
	}

	output, status := copyUntilFollowing(t, "--timeout", "1m", "--addr", to, "copy", "--from", "redis://"+from, "--verify")
	if status != exitOK || !strings.Contains(output, "verified equal: 4 keys") {
		t.Fatalf("status %d: %s", status, output)
	}
	check(target)

	for _, key := range filters.Keys {
		payload, err := source.Dump(ctx, key).Result()
		require.NoError(t, err)
		expiry := max(0, source.PExpireTime(ctx, key).Val().Milliseconds())
		require.NoError(t, target.Do(ctx, "RESTORE", key, expiry, payload, "ABSTTL").Err())
	}
	filters.Check(t, target)
	filters.Delete(t, target)
	require.ErrorContains(t, source.Dump(ctx, "large").Err(), "move it with dsctl copy")
	expectDsctl(t, from, exitOK, "MBbloom--", "top")

	require.NoError(t, source.FlushAll(ctx).Err())
	archived.awaitListed("flush", 1)
	restore(archived.dir, "--before-flush")
	restore(archived.dir, "--before-flush", "--match", "[al]*")
	expectDsctl(t, from, exitOK, "", "archive", "verify", archived.dir)
}

// A rewrite has whole layers in one chunk. Later commands are as they were sent, and depend on the settings.
func TestImportOfLoggedFilters(t *testing.T) {
	t.Parallel()
	ctx, source := t.Context(), connectTo(t, embedtest.New(t, embed.RouterConfig{}).Addr())
	require.NoError(t, source.Do(ctx, "BF.INSERT", "rewritten", "CAPACITY", 500_000, "ITEMS", "a", "b").Err())
	header, bits := source.BFScanDump(ctx, "rewritten", 0).Val(), source.BFScanDump(ctx, "rewritten", 1).Val()
	file := respcodec.AppendCommand(nil, "BF.LOADCHUNK", "rewritten", "1", header.Data)
	file = respcodec.AppendCommand(file, "BF.LOADCHUNK", "rewritten", fmt.Sprint(bits.Iter), bits.Data)
	later := encodeCommands("BF.ADD added a", "bf.reserve full 0.001 1 NONSCALING", "BF.ADD full a", "BF.ADD full b", "BF.MADD full c")
	require.NoError(t, source.Do(ctx, "BF.INSERT", "added", "CAPACITY", 7, "ERROR", 0.001, "EXPANSION", 0, "ITEMS", "a").Err())

	const conf = "appendonly yes\nloadmodule /opt/redisbloom.so ERROR_RATE 0.001\nbf-initial-size 7\nbf-expansion-factor 0\n"
	flags := slices.Concat(smallStore, []string{"--max-value", "512KiB", "--config", require.WriteTempFile(t, conf)})
	dev(t, writeFiles(t, map[string]string{"appendonly.aof": string(file) + later}), func(addr string) {
		db := connectTo(t, addr)
		require.Equal(t, fmt.Sprint(db.BFMExists(ctx, "full", "a", "b").Val()), "[true false]")
		require.NoError(t, db.Del(ctx, "full").Err())
		require.Equal(t, fmt.Sprint(readValues(t, db)), fmt.Sprint(readValues(t, source)))
	}, flags...)
}

//test:large
func TestRestoreOfFiltersToRedisWithoutThem(t *testing.T) {
	t.Parallel()
	addr, file := embedtest.New(t, embed.RouterConfig{}).Addr(), filepath.Join(t.TempDir(), "dump.rdb")
	db, socket := connectTo(t, addr), difftest.StartRedis(t)
	require.NoError(t, db.BFAdd(t.Context(), "seen", "x").Err())
	require.NoError(t, db.Set(t.Context(), "k", "v", 0).Err())
	expectDsctl(t, addr, exitOK, "", "backup", "--fast", file)
	expectDsctl(t, socket, exitFailed, "needs Redis 8 or RedisBloom", "restore", file)
	expectDsctl(t, socket, exitOK, "1 keys restored", "restore", file, "--skip-unsupported")
}
