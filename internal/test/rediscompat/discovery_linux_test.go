package rediscompat

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// trio holds the addresses of a master and its two replicas, and of their sentinels.
type trio struct {
	nodes, sentinels []string
	routers          []*testbed.Program // nil for Redis
}

// TestDiscoveryAnswersAsRedisDoes compares three routers with a Redis Cluster of one shard and three Redis
// Sentinels.
func TestDiscoveryAnswersAsRedisDoes(t *testing.T) {
	t.Parallel()
	difftest.Need(t, "redis-server", "redis-server")
	ours, theirs := startRouterTrio(t), startRedisTrio(t)
	t.Run("topology", func(t *testing.T) { compareTopology(t, ours, theirs) })
	t.Run("sentinel", func(t *testing.T) { compareExactly(t, ours.sentinels[1], theirs.sentinels[1], sentinelCommands) })
	t.Run("rules", func(t *testing.T) { compareExactly(t, ours.nodes[0], theirs.nodes[0], clusterCommands) })
	t.Run("scripts", func(t *testing.T) { checkScriptRules(t, ours.nodes[1]) })
	t.Run("dsctl", func(t *testing.T) { checkTools(t, buildBinaries(t).Dsctl, ours.nodes[1]) })
	t.Run("events", func(t *testing.T) { checkSwitch(t, ours) })
	t.Run("isolation", func(t *testing.T) { checkIsolation(t, ours) })
}

const sentinelCommands = `PING; PING a; PING a b; ROLE; SENTINEL; SENTINEL nonsense; SENTINEL master; SENTINEL masters a
	SENTINEL master other; SENTINEL replicas other; SENTINEL sentinels other; SENTINEL get-master-addr-by-name other
	SENTINEL ckquorum mymaster; CLIENT GETNAME; CLIENT SETNAME a; CLIENT GETNAME; CLIENT nonsense; HELLO 4; SUBSCRIBE
	UNSUBSCRIBE; SUBSCRIBE a; SUBSCRIBE a; PSUBSCRIBE b*; PING; PING a; UNSUBSCRIBE b; UNSUBSCRIBE; PUNSUBSCRIBE; PING`

const clusterCommands = `CLUSTER KEYSLOT 123456789; CLUSTER KEYSLOT {a}b; CLUSTER KEYSLOT {}{a}; CLUSTER KEYSLOT a{{b}}
	CLUSTER KEYSLOT a{b}{c}; CLUSTER KEYSLOT }a{b; CLUSTER KEYSLOT é; CLUSTER; CLUSTER nonsense; CLUSTER REPLICAS x
	CLUSTER COUNT-FAILURE-REPORTS x; READONLY; READWRITE; ASKING; INFO cluster; CONFIG GET cluster-enabled
	SELECT 0; SELECT 1; SELECT -1; SELECT x; MSET a 1 b 2; MSET {a}1 x {a}2 y; MGET {a}1 {a}2; MGET a b; DEL a b; EXISTS a b
	RENAME {a}1 b; MOVE a 1; MOVE a 0; COPY {a}1 {a}3; COPY {a}1 {a}4 DB 0; COPY {a}1 {a}5 DB 1; BLPOP a b 1; LMPOP 2 a b LEFT
	ZUNIONSTORE a 1 b; ZUNIONSTORE {b}1 1 {b}2; SINTERCARD 3 a b; WATCH a b; SSUBSCRIBE a b; SPUBLISH a x; PUBLISH a x
	CLUSTER COUNTKEYSINSLOT 15495; CLUSTER COUNTKEYSINSLOT 1; CLUSTER COUNTKEYSINSLOT 16384; CLUSTER COUNTKEYSINSLOT x
	SET c 1; CLUSTER GETKEYSINSLOT 7365 5; CLUSTER GETKEYSINSLOT 15495 0; CLUSTER GETKEYSINSLOT 1 -1
	MULTI; SET a 1; SET b 2; EXEC; EXEC; GET a; MULTI; MGET a b; SET a 1; EXEC; MULTI; SET a 1; SPUBLISH b x; EXEC
	WATCH b; MULTI; INCR {a}n; PING; SELECT 1; INCR a; EXEC; MULTI; SET a 1; EVAL return_1 1 b; EXEC
	EVAL return_1 2 a b; EVAL return_1 1 a b; EVAL return_redis.call('incr','{a}n') 1 a`

func compareExactly(t *testing.T, ours, theirs, script string) {
	commands := strings.FieldsFunc(script, func(r rune) bool { return r == ';' || r == '\n' })
	got, want := difftest.Transcript(t, ours, commands...), difftest.Transcript(t, theirs, commands...)
	for i, command := range commands {
		if got[i] != want[i] {
			t.Errorf("%s\nstore %s\nredis %s", command, got[i], want[i])
		}
	}
}

// compareTopology compares the replies that contain addresses, IDs and times, without those. It waits,
// because Redis' nodes take a moment to learn of each other.
func compareTopology(t *testing.T, ours, theirs trio) {
	compare := func(ours, theirs string, commands ...string) {
		commands = slices.Concat(commands, []string{"HELLO 3"}, commands)
		require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the replies are equal", func(context.Context) (bool, string) {
			got, want := difftest.Transcript(t, ours, commands...), difftest.Transcript(t, theirs, commands...)
			var differences string
			for i, command := range commands {
				if got, want := maskReply(got[i]), maskReply(want[i]); got != want {
					differences += fmt.Sprintf("\n%s\nstore %q\nredis %q", command, got, want)
				}
			}
			return differences == "", differences
		}))
	}
	for _, n := range []int{0, 1} {
		compare(ours.nodes[n], theirs.nodes[n], "CLUSTER SLOTS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER MYID", "CLUSTER SHARDS", "ROLE", "HELLO")
		compare(ours.sentinels[n], theirs.sentinels[n], "SENTINEL masters", "SENTINEL master mymaster", "SENTINEL myid", "SENTINEL replicas mymaster",
			"SENTINEL get-master-addr-by-name mymaster", "SENTINEL get-master-addr-by-name other", "SENTINEL sentinels mymaster", "INFO sentinel", "HELLO")
	}
}

var (
	variablePart = regexp.MustCompile(`[0-9a-f]{40}|\d+`)
	// Redis counts each type of message on the cluster bus, and 7.0 lists an empty hostname.
	redisOnly = regexp.MustCompile(`cluster_stats_messages_\w+_(sent|received):\d+\r\n|\$hostname \$ `)
	// Redis 7.0 has no JSON.
	moduleList = regexp.MustCompile(`\$modules .*`)
)

// maskReply replaces IDs and numbers, and sorts lines.
func maskReply(reply string) string {
	reply = moduleList.ReplaceAllString(reply, "modules")
	reply = variablePart.ReplaceAllString(redisOnly.ReplaceAllString(reply, ""), "#")
	kind, text := reply[:1], strings.TrimPrefix(reply[1:], "txt:")
	return kind + strings.Join(slices.Sorted(strings.Lines(text)), "")
}

// checkScriptRules checks that a script keeps to one slot. Redis is more lenient while one node has
// all slots.
func checkScriptRules(t *testing.T, addr string) {
	const otherSlot = "-ERR Script attempted to access keys that do not hash to the same slot"
	for command, want := range map[string]string{
		"EVAL return_redis.call('set','{s}2',1) 1 {s}1":              "+OK",
		"EVAL return_redis.call('set','t',1) 1 s":                    otherSlot,
		"EVAL return_redis.call('mget','s','t') 1 s":                 otherSlot,
		"EVAL return_redis.call('zunion',2,'s','t') 1 s":             otherSlot,
		"EVAL return_redis.call('spublish','t',1) 1 s":               otherSlot,
		"EVAL return_redis.call('publish','t',1) 0":                  ":0",
		"EVAL return_redis.call('del','u') 0":                        ":0",
		"EVAL return_redis.call('exists','u','{u}2') 0":              ":0",
		"EVAL redis.call('get','s');redis.call('get','t') 0":         otherSlot,
		"EVAL return_redis.call('select',1) 0":                       "-ERR SELECT is not allowed in cluster mode",
		"EVAL return_redis.call('move','s',1) 1 s":                   "-ERR MOVE is not allowed in cluster mode",
		"EVAL return_redis.call('copy','{s}2','{s}3','db',1) 1 {s}1": "-ERR Copying to another database is not allowed",
		"EVAL #!lua_flags=no-cluster 0":                              "-ERR Can not run script on cluster",
	} {
		if got := difftest.Transcript(t, addr, command)[0]; !strings.HasPrefix(got, want) {
			t.Errorf("%s returns %s, want %s", command, got, want)
		}
	}
	got := difftest.Transcript(t, addr, "DS ANYSLOT", "MSET s 1 t 2", "SELECT 1", "EVAL return_redis.pcall('select',1) 0", "RESET", "MGET s t")
	want := []string{"+OK", "+OK", "-ERR DB index is out of range", "-ERR DB index is out of range", "+RESET",
		"-CROSSSLOT Keys in request don't hash to the same slot"}
	if !slices.Equal(got, want) {
		t.Errorf("with DS ANYSLOT: got %q, want %q", got, want)
	}
}

// checkTools takes keys of many slots through a backup, and through a copy to another store and back.
func checkTools(t *testing.T, dsctl, addr string) {
	run := func(args ...string) {
		t.Helper()
		if args[0] == "copy" {
			p := &testbed.Program{Name: "dsctl copy", Binary: dsctl, Args: args}
			require.NoError(t, p.Start())
			defer p.Kill()
			require.Success(t)(p.WaitForLog(t.Context(), "the initial copy is complete"))
			require.NoError(t, p.Stop())
		} else if out, err := exec.CommandContext(t.Context(), dsctl, args...).CombinedOutput(); err != nil {
			t.Fatalf("dsctl %q: %v\n%s", args, err, out)
		}
	}
	// The list is so large that it is staged under another name.
	difftest.Transcript(t, addr, "FLUSHALL", "SET a 1", "HSET b f v", "SADD c m", "RPUSH d"+strings.Repeat(" "+strings.Repeat("x", 500), 6000))
	contents := func() []string {
		return difftest.Transcript(t, addr, "DBSIZE", "GET a", "HGETALL b", "SMEMBERS c", "LLEN d")
	}
	want, file, other := contents(), filepath.Join(t.TempDir(), "backup.rdb"), start(t)
	run("backup", "--addr", addr, file)
	run("copy", "--from", "redis://"+addr, "--addr", other)
	for _, args := range [][]string{{"restore", file}, {"copy", "--from", "redis://" + other}} {
		difftest.Transcript(t, addr, "FLUSHALL")
		run(append(args, "--addr", addr)...)
		if got := contents(); !slices.Equal(got, want) {
			t.Errorf("after dsctl %s: got %q, want %q", args[0], got, want)
		}
	}
}

// checkSwitch transfers the leadership, and checks that every router announces the new leader.
func checkSwitch(t *testing.T, ours trio) {
	var subscriptions []*redis.PubSub
	for _, addr := range ours.sentinels {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: addr})
		defer sentinel.Close()
		subscription := sentinel.Subscribe(t.Context(), "+switch-master")
		defer subscription.Close()
		require.Success(t)(subscription.Receive(t.Context()))
		subscriptions = append(subscriptions, subscription)
	}
	difftest.Transcript(t, ours.nodes[0], "DS LEAD 2")
	want := strings.ReplaceAll("mymaster "+ours.nodes[0]+" "+ours.nodes[2], ":", " ")
	for n, subscription := range subscriptions {
		message, err := subscription.ReceiveTimeout(t.Context(), waitTimeout)
		if m, ok := message.(*redis.Message); !ok || m.Payload != want {
			t.Errorf("router %d published %v, %v; want %q", n, message, err, want)
		}
		got := difftest.Transcript(t, ours.nodes[n], "CLUSTER NODES")[0]
		if !regexp.MustCompile(ours.nodes[2]+`@0 (myself,)?master`).MatchString(got) || !strings.Contains(got, ours.nodes[n]+"@0 myself") {
			t.Errorf("CLUSTER NODES at router %d:\n%s", n, got)
		}
	}
}

// checkIsolation kills two routers. The third must disconnect its subscriber, so that it looks elsewhere.
func checkIsolation(t *testing.T, ours trio) {
	conn := require.Dial(t, ours.sentinels[2])
	require.NoError(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
	require.Success(t)(io.WriteString(conn, "SUBSCRIBE +switch-master\r\n"))
	ours.routers[0].Kill()
	ours.routers[1].Kill()
	if got, err := io.ReadAll(conn); err != nil || !strings.Contains(string(got), "subscribe") {
		t.Errorf("the subscriber read %q, %v; want a confirmation, and then the end of the connection", got, err)
	}
}

// startRouterTrio starts a store whose routers have the same ports at three loopback addresses. Router 0
// leads.
func startRouterTrio(t *testing.T) (at trio) {
	store := defineStore(t, testbed.Config{Routers: 3, Flags: []string{"--cluster"}})
	port := func() string { return strconv.Itoa(int(testbed.FreePort().Port())) }
	clients, sentinel := port(), port()
	for n := range store.Routers {
		at.nodes, at.sentinels = append(at.nodes, fmt.Sprintf("127.0.0.%d:%s", n+1, clients)), append(at.sentinels, fmt.Sprintf("127.0.0.%d:%s", n+1, sentinel))
	}
	for n, r := range store.Routers {
		r.Args = append(r.Args, "--clients", at.nodes[n], "--sentinel", at.sentinels[n], "--announce", strings.Join(at.nodes, ","))
	}
	at.routers = store.Routers
	require.NoError(t, store.Start(t.Context()))
	awaitLeader(t, store)
	db := redis.NewClient(&redis.Options{Addr: at.nodes[0]})
	defer db.Close()
	makeFirstRouterLead(t, db)
	return at
}

// startRedisTrio starts a Redis Cluster of one shard. Its sentinels watch another Redis, which has no
// replicas.
func startRedisTrio(t *testing.T) (at trio) {
	_, watched := startRedis(t)
	run := func(ready, config string, flags ...string) string {
		addr, dir := testbed.FreePort(), t.TempDir()
		file := filepath.Join(dir, "redis.conf")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %d\ndir %s\n%s\n", addr.Port(), dir, config), 0o600))
		p := &testbed.Program{Name: "redis-server", Binary: "redis-server", Args: append([]string{file}, flags...)}
		require.NoError(t, p.Start())
		t.Cleanup(p.Kill)
		require.Success(t)(p.WaitForLog(t.Context(), ready))
		return addr.String()
	}
	var buses []uint16
	for n := range 3 {
		buses = append(buses, testbed.FreePort().Port())
		at.nodes = append(at.nodes, run("Ready to accept", fmt.Sprint("cluster-enabled yes\nrepl-diskless-sync-delay 0\ncluster-port ", buses[n])))
		at.sentinels = append(at.sentinels, run("+monitor", "sentinel monitor mymaster "+strings.Replace(watched, ":", " ", 1)+" 2", "--sentinel"))
	}
	master := difftest.Transcript(t, at.nodes[0], "CLUSTER MYID", "CLUSTER ADDSLOTSRANGE 0 16383")[0][1:]
	for _, replica := range at.nodes[1:] {
		difftest.Transcript(t, replica, fmt.Sprint("CLUSTER MEET ", strings.Replace(at.nodes[0], ":", " ", 1), " ", buses[0]))
		require.NoError(t, testbed.Until(t.Context(), waitTimeout, "a Redis replicates", func(context.Context) (bool, string) {
			reply := difftest.Transcript(t, replica, "CLUSTER REPLICATE "+master)[0]
			return reply == "+OK", reply
		}))
	}
	// CLUSTER SLOTS omits replicas that have not received a write.
	require.NoError(t, testbed.Until(t.Context(), waitTimeout, "both replicas have a write", func(context.Context) (bool, string) {
		replies := difftest.Transcript(t, at.nodes[0], "SET a 1", "DEL a", "WAIT 2 100")
		return replies[0] == "+OK" && replies[2] == ":2", fmt.Sprint(replies)
	}))
	return at
}
