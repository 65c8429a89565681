package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// appendOnlyStore returns the flags of a small store that stands in for a Redis with appendonly yes.
func appendOnlyStore(t *testing.T) []string {
	return append([]string{"--config", require.WriteTempFile(t, "appendonly yes\n")}, smallStore...)
}

// expectRefusedImport checks that a store does not start on a directory.
func expectRefusedImport(t *testing.T, dir, reason string, flags ...string) {
	t.Helper()
	_, notes, status := dsctl("unused:1", append([]string{"dev", "--data", dir, "--clients", "127.0.0.1:0"}, flags...)...)
	if status != exitFailed || !strings.Contains(notes, reason) {
		t.Fatalf("status %d, want %q: %s", status, reason, notes)
	}
}

func encodeCommands(lines ...string) string {
	var b []byte
	for _, line := range lines {
		b = respcodec.AppendCommand(b, strings.Fields(line)...)
	}
	return string(b)
}

func writeFiles(t *testing.T, files map[string]string) (dir string) {
	dir = t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestImportOfAppendOnlyFiles(t *testing.T) {
	// The dump has two keys that expired in 2020.
	const base = "REDIS0003\xfc\x00\xe8\x66\x5e\x6f\x01\x00\x00\x00\x07renewed\x01a\xfc\x00\xe8\x66\x5e\x6f\x01\x00\x00\x00\x04gone\x01a\xff"
	later := time.Now().Add(time.Hour).UnixMilli()
	first := "#TS:1\r\n" + encodeCommands(fmt.Sprint("PEXPIREAT renewed ", later), "SET counter 1 PXAT 1600000000000", "INCR counter",
		"PERSIST counter", "MULTI", "SELECT 1", "RPUSH jobs a b", "EXEC")
	torn := encodeCommands("SET last 1", "MULTI", "SET last 2") + "*3\r\n$3\r\nSE"
	for name, files := range map[string]map[string]string{
		"Redis 6": {"appendonly.aof": base + first + encodeCommands("SELECT 0") + torn},
		"Redis 7": {
			"appendonlydir/appendonly.aof.manifest": "# comment\nfile old seq 1 type h\nfile \"first one\" seq 2 type i startoffset 0\n" +
				"type b file base seq 2\nfile second seq 3 type i\n",
			"appendonlydir/base": base, "appendonlydir/first one": first, "appendonlydir/second": torn,
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeFiles(t, files)
			expectRefusedImport(t, dir, "If Redis ran with appendonly yes", smallStore...)
			dev(t, dir, func(addr string) {
				expectCLI(t, "-u redis://"+addr+" mget renewed gone counter last", "a\n\n2\n1\n")
				expectCLI(t, "-u redis://"+addr+" pexpiretime renewed", fmt.Sprint(later))
				expectCLI(t, "-u redis://"+addr+"/1 lpop jobs", "a")
			}, appendOnlyStore(t)...)
			dev(t, dir, func(addr string) { expectCLI(t, "-u redis://"+addr+"/1 lpop jobs", "b") }, appendOnlyStore(t)...)
		})
	}
}

func TestFailedImportLeavesNoStore(t *testing.T) {
	const manifest = "appendonlydir/appendonly.aof.manifest"
	set := encodeCommands("SET k v")
	for reason, files := range map[string]map[string]string{
		`after 1 commands, it is damaged: "\x00\x00*3`:  {"appendonly.aof": set + "\x00\x00" + set},
		"a length is not valid":                         {"appendonly.aof": "*1\r\n$-1\r\n"},
		`the store refuses "CUSTOM.ADD k"`:              {"appendonly.aof": set + encodeCommands("CUSTOM.ADD k x")},
		`"seen" has the type MBbloomCF (cuckoo filter)`: {"appendonly.aof": set + encodeCommands("CF.ADD seen x")},
		`"RESTORE k" can't be replayed`:                 {"appendonly.aof": encodeCommands("RESTORE k 1000 payload")},
		`"SET EX" can't be replayed`:                    {"appendonly.aof": encodeCommands("SET PX EX", "SET EX v EX 10")},
		"a: after 0 commands, it ends with": {
			manifest: "file a seq 1 type i\nfile b seq 2 type i\n", "appendonlydir/a": set[:9], "appendonlydir/b": set,
		},
		"b: no such file":        {manifest: "file a seq 1 type i\nfile b seq 2 type i\n", "appendonlydir/a": set},
		"line 1 names no file":   {manifest: "file ../a seq 1 type i\n", "a": set},
		"manifest: no such file": {"appendonlydir/a": set},
	} {
		dir := writeFiles(t, files)
		expectRefusedImport(t, dir, reason, appendOnlyStore(t)...)
		if left, _ := filepath.Glob(filepath.Join(dir, "[.rs]*")); left != nil {
			t.Errorf("%s: the import has left %q", reason, left)
		}
	}
}

// TestImportFromRedis compares the store with the Redis whose append-only files it has imported.
//
//test:large
func TestImportFromRedis(t *testing.T) {
	for _, preamble := range []string{"yes", "no"} {
		ctx, dir := t.Context(), t.TempDir()
		socket := difftest.StartRedis(t, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always",
			"--aof-timestamp-enabled", "yes", "--aof-use-rdb-preamble", preamble)
		source := redis.NewClient(&redis.Options{Addr: socket})
		defer source.Close()
		write := func(round string) {
			for _, line := range []string{
				"SETEX session@ 1000 a", "HSET hash@ a 1 b 2", "HINCRBYFLOAT hash@ a 0.1", "SADD set@ a b c", "SPOP set@", "PFADD hll a @",
				"RPUSH jobs a b @", "BLMOVE jobs taken LEFT RIGHT 1", "ZADD due 1 a 2 @", "BZPOPMIN due 1", "SET moved@ v", "MOVE moved@ 2",
				"XADD log@ * a 1", "XADD log@ MAXLEN ~ 5 LIMIT 9 * a 2", "XGROUP CREATE log@ g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS log@ >",
				"EVAL for\ti=1,2000\tdo\tredis.call('set',ARGV[1]..i,i,'ex',1000)\tend\treturn\t1 0 @", "SWAPDB 2 3",
				"FUNCTION LOAD #!lua\tname=@\nredis.register_function('@',function()\tend)",
			} {
				var words []any
				for word := range strings.SplitSeq(strings.ReplaceAll(line, "@", round), " ") {
					words = append(words, word)
				}
				require.NoError(t, source.Do(ctx, words...).Err())
			}
		}
		write("before")
		require.NoError(t, source.BgRewriteAOF(ctx).Err())
		require.Eventually(t, "the rewrite ends", func() bool {
			return strings.Contains(source.Info(ctx, "persistence").Val(), "aof_rewrite_in_progress:0")
		})
		write("after")
		port := fmt.Sprint(testbed.FreePort().Port())
		require.NoError(t, source.Do(ctx, "CONFIG", "SET", "bind", "127.0.0.1", "port", port).Err())
		dev(t, dir, func(addr string) {
			if out, notes, status := dsctl(addr, "copy", "--verify-only", "--from", "redis://127.0.0.1:"+port); status != exitOK {
				t.Errorf("preamble %s: status %d: %s%s", preamble, status, out, notes)
			}
		}, appendOnlyStore(t)...)
	}
}
