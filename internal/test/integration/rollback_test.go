package integration

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// levelProbes are the commands, in order, by which an application can tell format level 3 from level 2. Each has
// a part of its reply at both levels.
var levelProbes = []struct {
	command            []any
	atLevel2, atLevel3 string
}{
	{splitCommand("HELLO 3"), "version:7.4.2", "version:8.4.0"},
	{splitCommand("INFO server"), "redis_version:7.4.2", "redis_version:8.4.0"},
	{[]any{"EVAL", "return redis.REDIS_VERSION", 0}, "7.4.2", "8.4.0"},
	{[]any{"EVAL", "return type(rawget(cjson, 'decode_array_with_array_mt'))", 0}, "nil", "function"},
	{splitCommand("COMMAND LIST FILTERBY PATTERN bf.ad*"), "[]", "[bf.add]"},
	{splitCommand("COMMAND LIST FILTERBY PATTERN xnack"), "[]", "[xnack]"},
	{splitCommand("COMMAND LIST FILTERBY MODULE search"), "[]", "ft.search"},
	{splitCommand("FT.INFO absent"), "ERR unknown command", "Unknown index name"},
	{splitCommand("BF.RESERVE filter 0.01 100"), "ERR unknown command", "OK"},
	{splitCommand("BF.ADD filter item"), "ERR unknown command", "true"},
	{[]any{"EVAL", "return redis.call('bf.card', KEYS[1]) + 100", 1, "filter"}, "ERR Unknown Redis command", "101"},
	{splitCommand("XADD orders 4102444800000-1 field value"), "4102444800000-1", "4102444800000-1"},
	{splitCommand("XCFGSET orders IDMP-DURATION 3600"), "ERR unknown command", "OK"},
	{splitCommand("XADD orders IDMP shop order * field value"), "ERR Invalid stream ID", "4102444800000-2"},
	{splitCommand("XADD orders IDMPAUTO shop * field value"), "ERR Invalid stream ID", "4102444800000-3"},
	{splitCommand("XGROUP CREATE orders workers 0"), "OK", "OK"},
	{splitCommand("XREADGROUP GROUP workers ada COUNT 1 STREAMS orders >"), "value", "value"},
	{splitCommand("XNACK orders workers FAIL IDS 1 4102444800000-1"), "ERR unknown command", "1"},
	{splitCommand("XPENDING orders workers - + 1"), "-1 ada ", "-1  -1 1"},
	{splitCommand("SETBIT bits 279999999 1"), "ERR", "0"},
	{splitCommand("SETRANGE bits 34000000 text"), "ERR", "35000000"},
	{splitCommand(`JSON.SET cart $ {"apple":1}`), "OK", "OK"},
	{splitCommand("JSON.DEL cart $.apple"), "1", "1"},
	{splitCommand("JSON.GET cart"), "{}", "redis: nil"},
	{[]any{"FUNCTION", "LOAD", "#!lua name=probe\nserver.register_function('probe', function() return 1 end)"}, "ERR", "probe"},
	{splitCommand("CONFIG SET notify-keyspace-events Eo"), "ERR", "OK"},
	{splitCommand("CONFIG SET notify-keyspace-events Ec"), "ERR", "OK"},
}

// probeLevel sends the levelProbes, and expects the replies of a level. It leaves their keys.
func probeLevel(t *testing.T, db *redis.Client, level int) {
	t.Helper()
	require.NoError(t, db.Del(t.Context(), "filter", "orders", "bits", "cart").Err())
	for _, p := range levelProbes {
		reply, err := db.Do(t.Context(), p.command...).Result()
		got, want := fmt.Sprint(reply), p.atLevel2
		if err != nil {
			got = err.Error()
		}
		if level == 3 {
			want = p.atLevel3
		}
		isRefused, wantsRefusal := strings.HasPrefix(got, "ERR"), strings.HasPrefix(want, "ERR")
		if !strings.Contains(got, want) || isRefused != wantsRefusal {
			t.Errorf("at level %d, %q gives %.300q, want %q", level, p.command, got, want)
		}
	}
}

// rollback is a store of a release with format level 2, which is upgraded, downgraded and upgraded again.
type rollback struct {
	*testing.T
	old     testbed.Binaries
	address string // of the running store
	// restored has the replies of the upgraded store about a restored stream.
	restored map[string]string
}

const (
	probeDatabase    = 4
	restoredDatabase = 5
)

func (r *rollback) connect(database int) *redis.Client {
	db := load.PatientClient(r.address, database)
	r.Cleanup(func() { db.Close() })
	return db
}

// serveNewClients uses all that the current release adds, on an upgraded store at level 2.
func (r *rollback) serveNewClients() {
	probeLevel(r.T, r.connect(probeDatabase), 2)
	sendCommands(r.T, r.address,
		"ACL SETUSER valkey on >word ~* alldbs +@all -keys",
		"ACL SETUSER denied on >word ~* +@all -keys -xnack -xidmprecord -xcfgset -bf.add -@search -@array -ds|apply",
		"ACL SETUSER allowed on >word ~* +get +@bloom +xnack (~other:* alldbs +xidmprecord)",
		// HEXPIRETIME rounds up, and a new leader's expiry clock may be milliseconds behind the wall clock.
		"HSETEX fields FIELDS 1 field value PXAT 4102444799500",
		"ZADD scores 5 member",
		"ZUNIONSTORE counts 2 scores scores AGGREGATE COUNT")
	db := r.connect(0)
	require.NoError(r, db.Eval(r.Context(), "return server.call('set', KEYS[1], 'server')", []string{"scripted"}).Err())
	require.NoError(r, db.ScriptLoad(r.Context(), "return server.call('ping')").Err())
	const library = "#!lua name=late\nredis.register_function('late', function() return server.call('ping') end)"
	require.NoError(r, db.FunctionLoad(r.Context(), library).Err())
	r.restoreLevel3()
	r.checkLevel2Data(r.address)
	r.checkUsers()
}

// restoreLevel3 restores backups of a store at level 3. Only the streams arrive, without their pairs.
func (r *rollback) restoreLevel3() {
	source := embedtest.New(r.T, embed.RouterConfig{Deadline: waitTimeout / 4, AwayAfter: waitTimeout}).Addr()
	db := load.PatientClient(source, restoredDatabase)
	defer db.Close()
	restore := func(data *sampledata.Set, flags ...string) string {
		file := filepath.Join(r.TempDir(), "backup.rdb")
		require.NoError(r, db.FlushAll(r.Context()).Err())
		data.Write(r, db)
		runDsctl(r.T, binaries, "--addr", source, "backup", file)
		return tryDsctl(r.Context(), r.address, append([]string{"restore", file, "--replace", "--timeout", "1m"}, flags...)...)
	}
	wantOutput := func(out, part string) {
		r.Helper()
		if !strings.Contains(out, part) {
			r.Errorf("dsctl restore does not say %q: %s", part, out)
		}
	}
	mixed := sampledata.Filters("restored")
	mixed.Add(sampledata.Producers("restored"))
	wantOutput(restore(mixed), "the file has Bloom filters")
	expectReplies(r.T, r.address, restoredDatabase, map[string]string{"DBSIZE": "0"})
	wantOutput(restore(mixed, "--skip-unsupported"), "2 keys restored, 3 of other types skipped")
	wantOutput(restore(sampledata.LongString("restored", 35_000_000)), "need format level 3")
	wantOutput(restore(sampledata.ValkeyLibrary("restored")), "the library needs a newer format")

	r.restored = map[string]string{"DBSIZE": "2", "XLEN restored:300:producers": "301"}
	target := r.connect(restoredDatabase)
	for _, command := range []string{"XINFO GROUPS restored:3:producers", "XPENDING restored:3:producers workers",
		"XINFO STREAM restored:3:producers FULL"} {
		reply, err := target.Do(r.Context(), splitCommand(command)...).Result()
		require.NoError(r, err)
		r.restored[command] = fmt.Sprint(reply)
	}
}

// checkLevel2Data checks the keys and libraries of serveNewClients.
func (r *rollback) checkLevel2Data(address string) {
	r.Helper()
	expectReplies(r.T, address, 0, map[string]string{
		"HEXPIRETIME fields FIELDS 1 field": "[4102444800]",
		"ZSCORE counts member":              "2",
		"GET scripted":                      "server",
		"FUNCTION LIST LIBRARYNAME *valkey": "[]",
		"FUNCTION LIST LIBRARYNAME late":    "[map[engine:LUA functions:[map[description:<nil> flags:[] name:late]] library_name:late]]",
	})
	expectReplies(r.T, address, probeDatabase, map[string]string{"DBSIZE": "2", "JSON.GET cart": "{}", "XLEN orders": "1"})
	expectReplies(r.T, address, restoredDatabase, r.restored)
}

// checkUsers checks that each user of serveNewClients logs in, and has neither lost nor gained a right.
func (r *rollback) checkUsers() {
	r.Helper()
	for _, user := range []string{"valkey", "denied", "allowed"} {
		db := r.connect(0)
		require.NoError(r, db.Do(r.Context(), "AUTH", user, "word").Err())
		require.Equal(r, db.Get(r.Context(), "scripted").Val(), "server")
		require.ErrorContains(r, db.Keys(r.Context(), "none").Err(), "NOPERM")
	}
}

// checkDowngraded checks the store when the earlier release runs it again.
func (r *rollback) checkDowngraded() {
	r.checkLevel2Data(r.address)
	r.checkUsers()
	isHealthy := func(ctx context.Context) (bool, string) {
		out := tryDsctlOf(ctx, r.old, r.address, "status")
		return strings.HasPrefix(out, "All replicas are in sync.") && !strings.Contains(out, "not loaded"), out
	}
	require.NoError(r, testbed.Until(r.Context(), waitTimeout, "the status shows no problem", isHealthy))
	probeLevel(r.T, r.connect(probeDatabase), 2)
	sendCommands(r.T, r.address, "ACL SETUSER denied -flushall") // that release stores the user again
}

// raiseLevel raises the level while a client is connected to each address. These connections then see level 3.
func (r *rollback) raiseLevel(raise func(), addresses ...string) {
	var clients []*redis.Client
	for _, address := range addresses {
		db := load.PatientClient(address, probeDatabase)
		defer db.Close()
		require.NoError(r, db.Do(r.Context(), "CLIENT", "SETNAME", "early").Err())
		probeLevel(r.T, db, 2)
		clients = append(clients, db)
	}
	raise()
	for _, db := range clients {
		probeLevel(r.T, db, 3)
		require.NoError(r, db.FunctionDelete(r.Context(), "probe").Err())
		require.Equal(r, db.ClientGetName(r.Context()).Val(), "early")
	}
	r.checkUsers()
	expectReplies(r.T, r.address, 0, map[string]string{
		"FCALL late 0":                             "PONG",
		"ACL DRYRUN allowed BF.ADD filter item":    "OK",
		"ACL DRYRUN denied FT.INFO index":          "This user has no permissions to run the 'ft.info' command",
		"ACL DRYRUN denied BF.ADD filter item":     "This user has no permissions to run the 'bf.add' command",
		"ACL DRYRUN denied XNACK s g FAIL IDS 1 1": "This user has no permissions to run the 'xnack' command",
	})
}

// One container that stays at level 2 serves the clients of the current release, and goes back. Each release opens the
// other's volume and continues its archive, and both restore the result.
func TestLastReleaseContainerReturnsAtLevel2(t *testing.T) {
	r := &rollback{T: t, old: releaseAtLevelDocuments(t)}
	t.Parallel()
	stages := newContainerStages(t, "--users-file", require.WriteTempFile(t, "user default on nopass ~* &* +@all\n"))
	stages.run("original", r.old, nil)
	stages.run("upgraded", binaries, func(address string) {
		r.address = address
		r.serveNewClients()
		sendCommands(t, address, "ACL SAVE")
	})
	stages.run("downgraded", r.old, func(address string) {
		r.address = address
		r.checkDowngraded()
		sendCommands(t, address, "ACL LOAD")
		r.checkUsers()
	})
	stages.restoreArchive(r.old)
	spare := startContainer(t, r.old, t.TempDir())
	runDsctl(t, r.old, "--addr", spare.address, "restore", filepath.Join(stages.dir, "archive"))
	r.checkLevel2Data(spare.address)
	spare.Kill()
	stages.run("returned", binaries, func(address string) {
		r.address = address
		r.raiseLevel(func() { runDsctl(t, binaries, "--addr", address, "upgrade-format") }, address)
	})
	expectReplies(t, stages.restoreArchive(binaries), probeDatabase, level3Replies)
}

// level3Replies describe the keys that the levelProbes leave at level 3.
var level3Replies = map[string]string{
	"BF.MEXISTS filter item other":              "[true false]",
	"XADD orders IDMP shop order * field value": "4102444800000-2",
	"XPENDING orders workers - + 1":             "[[4102444800000-1  -1 1]]",
	"STRLEN bits":                               "35000000",
	"GETRANGE bits 34000000 34000003":           "text",
	"GETBIT bits 279999999":                     "1",
	"EXISTS cart":                               "0",
}

// The same holds for three routers. The data of level 3 then outlives their leader.
func TestLastReleaseRoutersReturnAtLevel2(t *testing.T) {
	old := releaseAtLevelDocuments(t)
	t.Parallel()
	s := defineStore(t, testbed.Config{Routers: 3})
	r := &rollback{T: t, old: old, address: s.Clients()}
	startAs := func(b testbed.Binaries) {
		for _, p := range s.Routers {
			p.Binary = b.Router
		}
		for _, p := range s.Servers {
			p.Binary = b.Server
		}
		require.NoError(t, s.StartInSync(s.ctx))
		s.routersCaughtUp()
	}
	restartAs := func(b testbed.Binaries) {
		require.NoError(t, s.Stop())
		startAs(b)
	}
	startAs(old)
	data := typesOfLastRelease(t, "original")
	data.Write(t, sampleDatabase(t, s.Clients()))
	restartAs(binaries)
	r.serveNewClients()
	restartAs(old)
	r.checkDowngraded()
	data.Check(t, sampleDatabase(t, s.Clients()))
	restartAs(binaries)
	r.raiseLevel(s.upgradeFormat, strings.Split(s.Clients(), ",")...)

	s.leader().Kill()
	s.retry("a new leader", func(ctx context.Context) error { return s.client.Set(ctx, "led", 1, 0).Err() })
	expectReplies(t, s.Clients(), probeDatabase, level3Replies)
	probeLevel(t, r.connect(probeDatabase), 3)
}
