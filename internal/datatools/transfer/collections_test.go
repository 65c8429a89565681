package transfer_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/staging"
	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// startRedis returns a client of a new redis-server, and the path of its socket.
func startRedis(t *testing.T, settings ...string) (*redis.Client, string) {
	socket := difftest.StartRedis(t, settings...)
	db := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, ReadTimeout: time.Minute})
	t.Cleanup(func() { db.Close() })
	return db, socket
}

// run runs commands whose words are separated by single spaces.
func run(t *testing.T, db *redis.Client, lines ...string) {
	t.Helper()
	for _, line := range lines {
		var words []any
		for word := range strings.SplitSeq(line, " ") {
			words = append(words, word)
		}
		if err := db.Do(t.Context(), words...).Err(); err != nil {
			t.Fatalf("%.40s: %v", line, err)
		}
	}
}

// numbered returns the format for each number below n.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func assertSameKeys(t *testing.T, step string, want, got map[string]string) {
	t.Helper()
	for _, key := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got))) {
		if want[key] != got[key] {
			t.Fatalf("%s: %q is %.200q, want %.200q", step, key, got[key], want[key])
		}
	}
}

// awkwardCollections has the contents on which other tools have failed: negative and wide integers, entries
// at the limits of the length prefixes, binary text, scores that need all their digits, and a key with a TTL
// next to one without.
func awkwardCollections() []string {
	integers := "0 12 13 -1 127 128 -129 4095 -4096 -4097 32767 -32769 8388607 -8388608 -8388609 2147483648 -9223372036854775808 007 -0 +1"
	lines := []string{
		"RPUSH integers " + integers + "  a a", "SADD intset -1 -32769 -9223372036854775808", "SADD set " + integers,
		"HSET binary \x93\x01\xff\r\n \x00\xfe\"]  empty z 1 a 2 y 3 b 4 x 5", "PEXPIREAT binary 4000000000123",
		"ZADD scores 0.09793150749791057 a inf b -inf c 5e-324 d 1.7976931348623157e308 e 20190509102112650 f -3 \xff",
		"DEBUG QUICKLIST-PACKED-THRESHOLD 18000", "RPUSH plain a " + strings.Repeat("p", 19_000) + " b",
		"RPUSH large:list" + numbered(" job:%020d", 3000), "HSET large:hash" + numbered(" f%[1]d %020[1]d", 2000),
		"SADD large:set" + numbered(" %020d", 2000), "ZADD large:zset" + numbered(" 0.%[1]d m%020[1]d", 2000), "PEXPIREAT large:zset 4000000000456",
		"HSET wide" + numbered(" f%[1]d %015000[1]d", 100),
	}
	for _, length := range []int{63, 64, 125, 126, 128, 4095, 4096, 16377, 16378, 16379, 16384} {
		lines = append(lines, fmt.Sprintf("HSET lengths %d %s", length, strings.Repeat("x", length)))
		lines = append(lines, fmt.Sprintf("XADD entries %d-1 f %s", length, strings.Repeat("x", length)))
	}
	for i := range 1200 {
		lines = append(lines, fmt.Sprintf("XADD large:stream %d-%d n %d f%d %020[3]d", 1<<40+i/3, i%3*5000, i, i/150))
	}
	return append(lines, "XADD entries 18446744073709551615-7 "+integers, "XADD trimmed MAXLEN 0 5-5 f v", "XGROUP CREATE unused g $ MKSTREAM",
		"XDEL large:stream 1099511628076-0", "XGROUP CREATE large:stream g 0", "XGROUP CREATE large:stream \xff $", "XGROUP CREATECONSUMER large:stream g idle",
		"XREADGROUP GROUP g b COUNT 300 STREAMS large:stream >", "XREADGROUP GROUP g a COUNT 300 STREAMS large:stream >",
		"XCLAIM large:stream g  0 1099511627780-0 TIME 1234 RETRYCOUNT 7", "XACK large:stream g 1099511627781-0", "PEXPIREAT large:stream 4000000000001")
}

const library = "#!lua\tname=one\nredis.register_function('f',function()return(1)end)"

// TestCollectionsInEveryFormat passes the same keys from Redis to the store and back, through each format.
//
//test:large
func TestCollectionsInEveryFormat(t *testing.T) {
	t.Parallel()
	old, socket := startRedis(t, "--enable-debug-command", "yes", "--hash-max-listpack-value", "20000", "--list-compress-depth", "1")
	run(t, old, append(awkwardCollections(), "FUNCTION LOAD "+library, "SAVE")...)
	want := readAllKeys(t, old)
	c := startStore(t, embed.RouterConfig{MaxValue: 20_000})
	db := connect(t, c)
	run(t, db, "RPUSH integers old", "SET large:list old EX 1000", "HSET large:hash stale 1", "HSET set stale 1")
	_, err := transfer.Restore(t.Context(), addressOf(c), filepath.Join(filepath.Dir(socket), "dump.rdb"), true, quiet())
	require.NoError(t, err)
	assertSameKeys(t, "restored", want, readAllKeys(t, db))

	path := filepath.Join(t.TempDir(), "b.rdb")
	require.Success(t)(transfer.Backup(t.Context(), addressOf(c), path, quiet()))
	again, againSocket := startRedis(t, "--dir", filepath.Dir(path), "--dbfilename", "b.rdb")
	assertSameKeys(t, "Redis on the backup", want, readAllKeys(t, again))
	if fields := again.HKeys(t.Context(), "binary").Val(); len(fields) == 0 || !slices.Equal(fields, old.HKeys(t.Context(), "binary").Val()) {
		t.Errorf("a small hash has lost its order: %q", fields)
	}

	var commands, lines bytes.Buffer
	require.NoError(t, transfer.Export(t.Context(), path, dump.NewCommands(&commands), quiet()))
	run(t, again, "FUNCTION FLUSH")
	pipe := exec.Command(difftest.Need(t, "redis-cli", "redis-tools"), "-s", againSocket, "--pipe")
	pipe.Stdin = &commands
	require.NoError(t, pipe.Run())
	assertSameKeys(t, "the commands over the same keys", want, readAllKeys(t, again))

	require.NoError(t, transfer.Export(t.Context(), path, dump.NewJSON(&lines), quiet()))
	run(t, db, "FLUSHALL", "FUNCTION FLUSH")
	_, err = transfer.Restore(t.Context(), addressOf(c), require.WriteTempFile(t, lines.String()), false, quiet())
	require.NoError(t, err)
	assertSameKeys(t, "JSON Lines", want, readAllKeys(t, db))
}

// A pending entry that was deleted from its stream, and the times of consumers, survive a backup.
//
//test:large
func TestExactStreams(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{MaxValue: 100})
	const line = `{"db":0,"key":"s","type":"stream","value":[["entry","1-0","f","v"],["entry","3-0","f","v"],["stream","4-0","2-0",9],` +
		`["group","g","3-0",-1],["consumer","g","c",77,77],["pending","g","2-0","c",55,3],["pending","g","3-0","c",66,1]]}` + "\n"
	assertRoundTrip(t, c, line, line)
}

// assertRoundTrip restores JSON Lines as a user with the documented permissions, and exports a backup.
func assertRoundTrip(t *testing.T, c *embedtest.Cluster, lines, want string) (backup string) {
	t.Helper()
	run(t, connect(t, c), "FLUSHALL", "ACL SETUSER u on >pw ~* +@read +@write +@connection +@transaction +config|get")
	_, err := transfer.Restore(t.Context(), transfer.Address{Host: addressOf(c).Host, User: "u", Password: "pw"}, require.WriteTempFile(t, lines), false, quiet())
	require.NoError(t, err)
	backup = filepath.Join(t.TempDir(), "b.rdb")
	require.Success(t)(transfer.Backup(t.Context(), addressOf(c), backup, quiet()))
	var got strings.Builder
	require.NoError(t, transfer.Export(t.Context(), backup, dump.NewJSON(&got), quiet()))
	sorted := func(text string) []string { // the order of a large hash is not kept
		return slices.Sorted(strings.SplitSeq(strings.NewReplacer("[[", "],[", "]]", "],[").Replace(text), "],["))
	}
	if !slices.Equal(sorted(got.String()), sorted(want)) {
		t.Errorf("got %.300s\nwant %.300s", got.String(), want)
	}
	return backup
}

// Debian's Redis has no field expiry, so the store is compared with itself. The sizes take one transaction
// (twice), too many commands for that, and several batches.
//
//test:large
func TestFieldExpiry(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{MaxValue: 12_000})
	db := connect(t, c)
	for _, n := range []int{2, 300, 2100, 2500} {
		line := `{"db":0,"key":"h","expires":5000000000000,"type":"hash","value":[` + numbered(`["f%[1]d","v",400000000%04[1]d],`, n) + `["last",""]]}` + "\n"
		backup := assertRoundTrip(t, c, strings.Replace(line, "[[", `[["gone","v",1],[`, 1), line)
		run(t, db, "FLUSHALL")
		require.Success(t)(transfer.Restore(t.Context(), addressOf(c), backup, false, quiet()))
		if n < 1000 {
			require.NoError(t, db.RestoreReplace(t.Context(), "h", 0, db.Dump(t.Context(), "h").Val()).Err())
		}
		if got := fmt.Sprint(db.Do(t.Context(), "HPEXPIRETIME", "h", "FIELDS", 3, "f1", "last", "gone").Val(), db.HLen(t.Context(), "h").Val()); got != fmt.Sprint("[4000000000001 -1 -2] ", n+1) {
			t.Errorf("%d fields: %s", n, got)
		}
	}
}

//test:large
func TestLibrariesThatCannotBeMoved(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{})
	db, o, notes := connect(t, c), quiet(), ""
	o.Note = func(text string) { notes += text }
	file := require.WriteTempFile(t, fmt.Sprintf(`{"type":"function","value":"#!js name=x\n"} {"type":"function","value":%q} {"key":"k","value":""}`, library))
	if _, err := transfer.Restore(t.Context(), addressOf(c), file, false, o); err == nil || !strings.Contains(err.Error(), `"#!js name=x"`) || db.DBSize(t.Context()).Val() != 0 {
		t.Error(err)
	}
	o.SkipUnsupported = true
	if res, err := transfer.Restore(t.Context(), addressOf(c), file, false, o); err != nil || res.Keys != 1 || res.Libraries != 1 || res.Functions != 1 {
		t.Errorf("%+v, %v", res, err)
	}
	run(t, db, "ACL SETUSER u on >pw ~* +@read +@connection")
	_, err := transfer.BackupTo(t.Context(), transfer.Address{Host: addressOf(c).Host, User: "u", Password: "pw"}, io.Discard, o)
	if err != nil || !strings.Contains(notes, "+function|dump") {
		t.Errorf("%s: %v", notes, err)
	}
}

// Old versions of Redis wrote empty collections. A hash may have only expired fields.
//
//test:large
func TestCollectionsWithoutMembers(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{})
	const expired, future = "\x07", "\x81\x00\x00\x10\x00\x00\x00\x00\x00"
	res, err := transfer.Restore(t.Context(), addressOf(c), require.WriteTempFile(t, "REDIS0003"+
		"\x0a\x01l\x0b\x0b\x00\x00\x00\x0a\x00\x00\x00\x00\x00\xff"+"\x02\x01s\x00"+"\x16\x01g\x01"+expired+"\x01f\x01v"+
		"\x16\x01h\x04"+expired+"\x01e\x01v"+future+"\x01f\x01v\x00\x01d\x011\x00\x01d\x012\xff"), false, quiet())
	if err != nil || res.Keys != 1 || res.Expired != 3 {
		t.Errorf("%+v, %v", res, err)
	}
	assertSameKeys(t, "restored", map[string]string{"0 h": "hash map[d:2 f:v] -1ns"}, readAllKeys(t, connect(t, c)))
}

func TestRestoreShowsProgressWithinACollection(t *testing.T) {
	t.Parallel()
	var counts []int64
	o := quiet()
	o.Loading = func(done, _ int64) { counts = append(counts, done) }
	file := require.WriteTempFile(t, `{"key":"queue","type":"list","value":[`+numbered(`"%d",`, 30_000)+`"last"]}`)
	require.Success(t)(transfer.Restore(t.Context(), addressOf(startStore(t, embed.RouterConfig{})), file, false, o))
	if len(counts) < 2 || counts[len(counts)-1] != 30_001 {
		t.Errorf("the progress was %v", counts)
	}
}

// A restore whose connection breaks in the middle of a list leaves the old key alone. The next one removes
// the temporary key, and doubles no element.
func TestInterruptedRestoreOfAList(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{MaxValue: 5000})
	db := connect(t, c)
	run(t, db, "RPUSH queue old")
	link, err := faultproxy.New()
	require.NoError(t, err)
	defer link.Close()
	link.Upstream(addressOf(c).Host)
	link.Up(faultproxy.Rules{ResetAfter: 20_000})
	elements := numbered(`"%020d",`, 2000)
	o, restarts := quiet(), 0
	o.Note = func(string) {
		restarts++
		keys := db.Keys(t.Context(), staging.Prefix+"*").Val()
		if old := db.LRange(t.Context(), "queue", 0, -1).Val(); len(old) != 1 || len(keys) != 1 || db.TTL(t.Context(), keys[0]).Val() <= 0 {
			t.Errorf("after the interruption the queue has %d elements, and the temporary keys are %q", len(old), keys)
		}
		link.Heal()
	}
	file := require.WriteTempFile(t, `{"key":"queue","type":"list","value":[`+elements+`"last"]}`)
	if _, err = transfer.Restore(t.Context(), transfer.Address{Host: link.Addr()}, file, true, o); err != nil || restarts != 1 {
		t.Fatal(restarts, err)
	}
	assertSameKeys(t, "restored", map[string]string{"0 queue": "list [" + numbered("%020d ", 2000) + "last] -1ns"}, readAllKeys(t, db))
}

// A large collection that is deleted, replaced or renamed after the scan has found it is backed up as it is
// at the end.
//
//test:large
func TestBackupFollowsPinnedCollections(t *testing.T) {
	t.Parallel()
	c := startStore(t, embed.RouterConfig{Databases: 3})
	db := connect(t, c)
	for _, key := range []string{"deleted", "string", "small", "renamed", "longer", "same"} {
		run(t, db, "RPUSH "+key+numbered(" %d", 1500))
	}
	o := quiet()
	change := sync.OnceFunc(func() {
		run(t, db, "DEL deleted", "SET string v", "LTRIM small 0 0", "RENAME renamed other", "RPUSH longer x", "MOVE same 2")
	})
	o.Progress = func(done, _ int64) {
		if done == 6 {
			change()
		}
	}
	path := filepath.Join(t.TempDir(), "b.rdb")
	require.Success(t)(transfer.Backup(t.Context(), addressWithoutFeed(t, c), path, o))
	theirs, _ := startRedis(t, "--dir", filepath.Dir(path), "--dbfilename", "b.rdb")
	if all := readAllKeys(t, theirs); all["0 string"] != "v -1ns" {
		t.Error("the keys were not changed during the backup")
	} else {
		assertSameKeys(t, "the backup", readAllKeys(t, db), all)
	}
}
