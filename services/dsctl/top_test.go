package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/datatools/top"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

func TestTop(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{})
	db, ctx := redis.NewClient(&redis.Options{Addr: c.Addr(), DB: 3, ReadTimeout: embedtest.Limit}), t.Context()
	defer db.Close()
	for _, command := range [][]any{
		{"SET", "big\x1b\xff", strings.Repeat("v", 5000)}, {"RPUSH", "jobs", 1, 2, 3}, {"MSET", "a", 1, "b", 1},
		{"XADD", "events", "*", "f", "v"}, {"XGROUP", "CREATE", "events", "mail", 0},
		{"ACL", "SETUSER", "limited", "on", ">pw", "~*", "+@all", "-monitor"},
		{"ACL", "SETUSER", "manual", "on", ">pw", "~*", "+@read", "+@connection", "+monitor", "+info", "+slowlog|get", "+ds|blocked"},
		{"ACL", "SETUSER", "tenant", "on", ">pw", "~a*", "+@all"},
	} {
		require.NoError(t, db.Do(ctx, command...).Err())
	}
	for _, wait := range []string{"BRPOP idle idle 0", "BLMOVE idle jobs LEFT LEFT 0", "BLMPOP 0 1 idle LEFT", "XREAD BLOCK 0 STREAMS events $"} {
		fmt.Fprintf(require.Dial(t, c.Addr()), "SELECT 3\r\n%s\r\n", wait)
	}
	require.Eventually(t, "the workers", func() bool { return strings.Count(db.ClientList(ctx).Val(), "flags=b") == 4 })
	expect := func(args string, want int, texts ...string) {
		t.Helper()
		out, notes, status := dsctl(c.Addr(), strings.Fields("--timeout 1m top --sample 1ms "+args)...)
		for _, text := range texts {
			if status != want || !strings.Contains(strings.Join(strings.Fields(out+notes), " "), text) {
				t.Errorf("top %s: status %d, want %q in:\n%s%s", args, status, text, out, notes)
			}
		}
	}
	expect("", exitOK, "all keys (5)", `SIZE 3 "big\x1b\xff" string 5.0 KB`, "jobs list 3 0 -", "events stream 1 1 mail 0 0 1", "idle none 0 3 - - - -")
	expect("--rows 2", exitOK, "NO EXPIRY 3 5 5.", "Queues, 3 of 3", "idle none 0 3")
	expect("", exitOK, "Waits of all commands together: FOR IN THE SAMPLE SINCE THE START keys", "s memory 0.000 s 0.000 s disks")
	expect("--json", exitOK, `"key": { "base64": "YmlnG/8=" }`, `"complete": true`)
	expect("--user limited --password pw", exitNo, "hottest keys: NOPERM", "jobs list 3")
	expect("--user manual --password pw", exitOK, "all keys (5)")
	expect("--user tenant --password pw", exitNo, "largest keys and queues: NOPERM", "among the 0 keys that could be read")
}

func collectTop(t *testing.T, addr string, args ...string) (r top.Report) {
	t.Helper()
	out, notes, status := dsctl(addr, append(strings.Fields("--timeout 1m --json top --sample 0"), args...)...)
	if status != exitOK {
		t.Fatalf("status %d:\n%s%s", status, out, notes)
	}
	require.NoError(t, json.Unmarshal([]byte(out), &r))
	return r
}

// assertTopSizes compares the sizes that top reports for database 0 with those of MEMORY USAGE.
func assertTopSizes(t *testing.T, addr string, db *redis.Client) {
	t.Helper()
	require.Eventually(t, "the sizes of MEMORY USAGE", func() bool { // a checkpoint changes a size
		var want int64
		for _, key := range db.Keys(t.Context(), "*").Val() {
			want += db.MemoryUsage(t.Context(), key).Val()
		}
		return collectTop(t, addr).Databases[0].Bytes == want
	})
}

// A few large keys of each form hide among small strings and hashes.
func TestTopIsExact(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{Databases: 2})
	db, ctx := redis.NewClient(&redis.Options{Addr: c.Addr(), ReadTimeout: embedtest.Limit}), t.Context()
	defer db.Close()
	const small, hashes = 3000, 40 // more than one reply of DS SIZES has of each
	large, fields := strings.Repeat("v", 200_000), []any{}
	for i := range 200 {
		fields = append(fields, i, large[:500])
	}
	_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range small {
			p.Do(ctx, "SET", fmt.Sprintf("session:%04d", i), "v", "EX", 3600)
			p.HSet(ctx, fmt.Sprintf("user:%04d", i), "name", large[:100])
		}
		for i := range hashes {
			p.HSet(ctx, fmt.Sprint("new:", i), fields...)
			p.Rename(ctx, fmt.Sprint("new:", i), fmt.Sprint("cart:", i))
		}
		for i := range 10 {
			p.Set(ctx, fmt.Sprint("export:", i), large, 0)
		}
		p.SetRange(ctx, "export:0", 5, "paged")
		p.Do(ctx, "HEXPIRE", "user:0000", 3600, "FIELDS", 1, "name") // the key itself has no expiry
		p.Set(ctx, "", "", 0)
		return nil
	})
	require.NoError(t, err)
	require.NoError(t, db.Do(ctx, "SWAPDB", 0, 1).Err()) // anchors name the stored database

	var r top.Report
	require.Eventually(t, "the pages of all hashes", func() bool {
		require.NoError(t, db.ConfigResetStat(ctx).Err())
		r = collectTop(t, c.Addr(), "--rows", "50")
		return r.Largest[49].Bytes > 90_000
	})
	require.Equal(t, r.Complete, true)
	require.Equal(t, r.Examined, 2*small+hashes+11)
	require.Equal(t, r.Databases[0].DB, 1)
	require.Equal(t, r.Databases[0].WithoutExpiry, small+hashes+11)
	for i, want := range []struct {
		prefix                     top.Text
		keys, withoutExpiry, bytes int64
	}{{"cart:", hashes, hashes, 100_000}, {"export:", 10, 10, 200_000}, {"user:", small, small, 150}, {"session:", small, 0, 44}, {"", 1, 1, 31}} {
		got, bytes := r.Prefixes[i], want.keys*want.bytes
		isClose := got.Bytes > bytes*9/10 && got.Bytes < bytes*11/10
		if got.Prefix != want.prefix || got.Keys != want.keys || got.WithoutExpiry != want.withoutExpiry || !isClose {
			t.Errorf("got %+v, want %+v for each key", got, want)
		}
	}
	var commands int64
	stats := respclient.ParseInfo(respcodec.Reply{Text: db.Info(ctx, "commandstats").Val()})
	delete(stats, "cmdstat_ping") // the number of keepalives grows with the time, and not with the keys
	for field := range stats {
		commands += stats.Stat(field, "calls")
	}
	if commands < hashes || commands > small/10 {
		t.Errorf("top sent %d commands: %v", commands, stats)
	}

	c.StopServer(0)
	degraded := collectTop(t, c.Addr(), "--rows", "50")
	require.Equal(t, degraded.Examined, r.Examined)
	require.Equal(t, degraded.Largest[49].Bytes > 90_000, true)
	c.StopServer(1)
	expectDsctl(t, c.Addr(), exitNo, "the report is incomplete", "top", "--sample", "0")
}

func TestTopReadsTheLargestQueues(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{Databases: 1})
	db := redis.NewClient(&redis.Options{Addr: c.Addr(), ReadTimeout: embedtest.Limit})
	defer db.Close()
	require.NoError(t, db.Eval(t.Context(), `for i = 1, 20 do
			for j = 1, i do redis.call('RPUSH', 'list:' .. i, 'x') end
		end
		redis.call('ZADD', 'zset', 1, 'x')
		return 1`, nil).Err())
	r := collectTop(t, c.Addr(), "--scan", "2")
	require.Equal(t, fmt.Sprint(r.QueuesFound, r.AllQueues, len(r.Queues)), "21 false 3")
	require.Equal(t, fmt.Sprint(r.Queues[0].Depth, r.Queues[1].Depth, r.Queues[2].Depth), "20 19 1")
	r = collectTop(t, c.Addr(), "--scan", "0", "--rows", "30")
	require.Equal(t, fmt.Sprint(r.QueuesFound, r.AllQueues, len(r.Queues)), "21 true 21")
}
