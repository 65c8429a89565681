package archive

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	roles "github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// appliedStore is a store without an archiver, to which the test applies restore points.
type appliedStore struct{ *archivedStore }

func newAppliedStore(t *testing.T, cfg embed.RouterConfig) appliedStore {
	cfg.Databases = cmp.Or(cfg.Databases, 2)
	cfg.NumberOfServers = cmp.Or(cfg.NumberOfServers, 2)
	s := &archivedStore{Cluster: embedtest.New(t, cfg), t: t}
	s.db = redis.NewClient(&redis.Options{Addr: s.Addr(), ReadTimeout: longLimit})
	t.Cleanup(func() { s.db.Close() })
	s.cfg = Config{Router: respclient.Endpoint{Addr: s.Addr()}, Timeout: longLimit}
	return appliedStore{s}
}

func (s appliedStore) claim() *site {
	s.t.Helper()
	c, err := dialSite(s.t.Context(), &s.cfg, "CLAIM")
	require.NoError(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// tryApply applies the newest point of an archive, as a reload if the store has no point.
func (s appliedStore) tryApply(bucket *memoryStore) error {
	c, p := s.claim(), latest(s.t, bucket)
	if c.place.Segment != 0 {
		newest := p.Segment
		p = p.archive.newPoint(s.t.Context())
		defer p.Close()
		p.Mark, p.header = c.place.Mark, &header{sum: c.place.Sum}
		require.NoError(s.t, p.advance(newest, nil, nil))
	}
	return c.apply(p, c.place)
}

// catchUp applies all writes of a primary.
func (s appliedStore) catchUp(primary *archivedStore) {
	s.t.Helper()
	stamp := strconv.FormatInt(time.Now().UnixNano(), 10)
	primary.do("SET", stamp, "")
	require.Eventually(s.t, "the archive has the writes", func() bool {
		p, err := loadLatest(s.t, primary.bucket)
		if err != nil {
			return false
		}
		key, _ := p.Get(0, stamp)
		return key != nil
	})
	require.NoError(s.t, s.tryApply(primary.bucket))
}

// describeStore returns all keys and libraries of a store, from a dump.
func describeStore(s *archivedStore) map[string]string {
	s.t.Helper()
	c, err := dial(s.t.Context(), s.cfg.Router, longLimit)
	require.NoError(s.t, err)
	defer c.Close()
	p, err := Capture(s.t.Context(), c, CaptureOptions{Fast: true, Progress: func(int64) {}})
	require.NoError(s.t, err)
	defer p.Close()
	from, _ := p.Open()
	keys := describeKeys(s.t, from)
	keys["libraries"] = fmt.Sprintf("%s", from.Libraries())
	return keys
}

func requireEqualStores(t *testing.T, got, want *archivedStore) {
	t.Helper()
	gotKeys, wantKeys := describeStore(got), describeStore(want)
	for key, text := range wantKeys {
		if gotKeys[key] != text {
			t.Fatalf("%s is %.200s, not %.200s", key, gotKeys[key], text)
		}
	}
	require.Equal(t, maps.Equal(gotKeys, wantKeys), true)
}

func (s appliedStore) reply(words ...any) string {
	result, err := s.db.Do(s.t.Context(), words...).Result()
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(result)
}

// fillList is a script that appends ARGV[1] members of ARGV[2] bytes to a list.
const fillList = "for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], i .. string.rep('x', ARGV[2])) end return 1"

func (s appliedStore) countPages() float64 {
	families, err := s.Router().Metrics().Gather()
	require.NoError(s.t, err)
	for _, f := range families {
		if f.GetName() == "ds_pages" {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return -1
}

func (s appliedStore) awaitPagesOf(primary *archivedStore) {
	s.t.Helper()
	require.Eventually(s.t, "both stores have the same pages", func() bool {
		s.catchUp(primary)
		return s.countPages() > 0 && s.countPages() == appliedStore{primary}.countPages()
	})
}

//test:large
func TestStandbyCopiesEveryChange(t *testing.T) {
	t.Parallel()
	primary, standby := newSite(t), newAppliedStore(t, embed.RouterConfig{Databases: 3, MaxValue: 1 << 10, MaxMemory: 1, Policy: embed.AllKeysLRU})
	primary.start()
	for _, line := range []string{
		"SET s v PX 1000000", "HSET h a 1 b 2", "HPEXPIRE h 1000000 FIELDS 1 a", "HSETEX ending PX 1000000 FIELDS 1 a 1", "SADD set a",
		"ZADD z 1 a", "XADD x 1-1 f v", "XGROUP CREATE empty g 0 MKSTREAM", "JSON.SET j $ [1]", "SETBIT bits 9000000 1", "PFADD p a", "COPY s s DB 1",
		"BF.ADD flat a", "BF.INSERT paged CAPACITY 1000000 ERROR 1e-20 ITEMS a b c d e f g h i j",
	} {
		primary.do(toAny(strings.Fields(line))...)
	}
	random := rand.New(rand.NewPCG(1, 0))
	primary.drawValues(random)
	primary.do("SET", "large", strings.Repeat("v", largeBytes+1))
	primary.do("EVAL", fillList, 1, "list", 2000, 100)
	primary.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function{function_name='f', callback=function() return 7 end, flags={'no-writes'}}")
	standby.catchUp(primary)
	requireEqualStores(t, standby.archivedStore, primary)
	require.Equal(t, standby.reply("FCALL", "f", 0), "7")
	require.Equal(t, standby.reply("PFCOUNT", "p"), "1")
	require.Equal(t, standby.reply("BF.MEXISTS", "paged", "j", "k"), "[true false]")
	require.Equal(t, standby.reply("FUNCTION", "FLUSH"), "READONLY You can't write against a read only replica.")

	primary.KillRouter() // the IDs of its next pages have a higher epoch
	primary.StartAll()
	primary.do("RENAME", "list", "renamed")
	primary.do("EVAL", fillList, 1, "renamed", 2000, 100)
	primary.do("LTRIM", "renamed", 1000, -1)
	primary.do("FUNCTION", "FLUSH")
	primary.do("DEL", "h")
	primary.drawValues(random)
	standby.catchUp(primary)
	standby.KillRouter()
	standby.StartAll()
	requireEqualStores(t, standby.archivedStore, primary)

	primary.AwaitConverged()
	primary.do("FLUSHDB")
	primary.do("EVAL", fillList, 1, "other", 2000, 100)
	primary.do("SWAPDB", 0, 1)
	standby.AwaitConverged()
	standby.catchUp(primary)
	requireEqualStores(t, standby.archivedStore, primary)
}

// drawValues gives the same keys new values of any shape.
func (s *archivedStore) drawValues(random *rand.Rand) {
	for key := range require.Seeds(s.t, len(draw.AllShapes)) {
		for _, words := range draw.Value(random, fmt.Sprint("drawn", key), draw.AllShapes) {
			s.do(words...)
		}
	}
}

func toAny(words []string) (list []any) {
	for _, w := range words {
		list = append(list, w)
	}
	return list
}

//test:large
func TestStandbyKeepsThePagesOfSnapshotsAndExpiredKeys(t *testing.T) {
	t.Parallel()
	const skew = time.Hour
	primary := newSite(t)
	standby := newAppliedStore(t, embed.RouterConfig{WallClock: func() time.Time { return time.Now().Add(skew) }})
	primary.start()
	primary.do("EVAL", fillList, 1, "deleted", 2000, 100)
	primary.do("EVAL", fillList, 1, "renewed", 2000, 100)
	primary.do("EXPIRE", "renewed", 2*skew.Seconds())
	standby.catchUp(primary)
	reader := standby.claim()
	taken, err := reader.Call("DS", "SNAPSHOT", "TAKE", "deleted")
	require.NoError(t, err)

	primary.do("DEL", "deleted")
	primary.do("EXPIRE", "renewed", skew.Seconds()/2)
	standby.catchUp(primary)
	standby.catchUp(primary) // the deletions of the pages have followed by now
	require.Equal(t, standby.reply("EXISTS", "deleted", "renewed"), "0")
	last, err := reader.Call("DS", "SNAPSHOT", "READ", fmt.Sprint(taken.Items[0].N), "1000", "1")
	require.NoError(t, err)
	require.Equal(t, last.Items[0].Text[:5], "1001x")
	reader.Close()

	primary.do("PERSIST", "renewed")
	standby.catchUp(primary)
	require.Equal(t, standby.reply("DS", "CHECK", "renewed"), "[2000 0]")
	standby.awaitPagesOf(primary)
}

//test:large
func TestReloadAndPromotionLoseAndLeakNoPage(t *testing.T) {
	t.Parallel()
	primary, standby := newSite(t), newAppliedStore(t, embed.RouterConfig{})
	primary.start()
	standby.do("EVAL", fillList, 1, "own", 5000, 50) // its pages have the IDs of the primary's
	standby.do("LRANGE", "own", 0, -1)
	primary.do("EVAL", fillList, 1, "list", 2000, 100)
	standby.catchUp(primary)
	require.Equal(t, standby.reply("LRANGE", "list", 0, -1), appliedStore{primary}.reply("LRANGE", "list", 0, -1))
	standby.awaitPagesOf(primary)

	standby.StopRouter()
	standby.WipeRouter()
	standby.Adopt()
	standby.StartRouter()
	standby.AwaitCount("adopted", 1)
	standby.AwaitInSync()
	require.Equal(t, standby.reply("SET", "k", "v"), "READONLY You can't write against a read only replica.")
	require.Equal(t, standby.claim().Role, roles.Applying)
	standby.catchUp(primary)

	c := standby.claim()
	require.NoError(t, c.setRole(roles.Primary, c.place))
	standby.do("EVAL", fillList, 1, "list", 2000, 100)
	standby.AwaitCount("page_collector_passes", 1)
	require.Equal(t, standby.reply("DS", "CHECK", "list"), "[4000 0]")
	standby.do("DEL", "list")
	require.Eventually(t, "no page is left", func() bool { return standby.countPages() == 0 })
}

func TestApplyRefusesWhatTheStandbyCannotFollow(t *testing.T) {
	t.Parallel()
	s, standby := newScript(t), newAppliedStore(t, embed.RouterConfig{})
	s.set(0, "ab")
	s.point()
	require.NoError(t, standby.tryApply(s.memoryStore))
	earlier := latest(t, s.memoryStore)

	damaged := newString(0, "a", "newer", s.next.Last+1, 0) // the standby would keep an equal value
	damaged.Damaged, damaged.value = true, nil
	s.add(damaged)
	s.next.WallOffset = time.Now().UnixMilli() - s.next.Time
	s.add(newString(0, "b", "v", s.next.Last+1, s.next.Time+time.Hour.Milliseconds()))
	s.point()
	require.NoError(t, standby.tryApply(s.memoryStore))
	require.Equal(t, standby.reply("KEYS", "*"), "[b]") // its expiry is an hour ahead on the primary's clock
	require.Equal(t, strings.Contains(standby.reply("DS", "LOSS"), "no intact copy"), true)

	c := standby.claim()
	require.ErrorContains(t, c.apply(earlier, c.place), "can't move to segment")
	s.next.Databases = append(s.next.Databases, changes.Database{Visible: 2})
	s.point()
	require.ErrorContains(t, standby.tryApply(s.memoryStore), "--databases")
	require.Equal(t, standby.claim().Role, roles.AtPoint)
}

// An idle primary's next point may have no record, and still differ from the last one.
func TestStandbyAppliesPointsWithoutRecords(t *testing.T) {
	t.Parallel()
	s, standby := newScript(t), newAppliedStore(t, embed.RouterConfig{})
	expectKeys := func(want string) {
		t.Helper()
		s.point()
		require.NoError(t, standby.tryApply(s.memoryStore))
		require.Equal(t, standby.reply("KEYS", "*"), want)
	}
	s.set(0, "a")
	s.set(1, "b")
	expectKeys("[a]")
	expectKeys("[a]")

	s.next.Databases[0].Visible, s.next.Databases[1].Visible = 1, 0
	expectKeys("[b]")

	s.flushUnseen(1)
	expectKeys("[]")
}

func TestDumpOfAStandbyIsOfOnePoint(t *testing.T) {
	t.Parallel()
	standby := newAppliedStore(t, embed.RouterConfig{})
	put := func(c *site, key, value string) {
		sum := strconv.FormatUint(kv.Checksum(kv.Live, 0, []byte(value)), 10)
		require.Success(t)(c.Call("DS", "APPLY", "SET", "0", key, "0", "0", "0", sum, value))
	}
	c, at := standby.claim(), place{Mark: Mark{Segment: 1, At: 1}}
	require.NoError(t, c.setRole(roles.Applying, place{}))
	require.ErrorContains(t, openDump(c.Conn, true), "LOADING")
	require.NoError(t, c.setRole(roles.AtPoint, at))

	require.NoError(t, c.setRole(roles.Applying, at))
	scannedLast := "key"
	for kv.HashKey(0, []byte(scannedLast)).Partition() != kv.Partitions-1 {
		scannedLast += "."
	}
	put(c, scannedLast, "v")
	require.NoError(t, openDump(c.Conn, true))
	awaitKey := func(key string) {
		require.Eventually(t, "the dump has the key", func() bool {
			part, err := c.Call("DS", "SNAPSHOT", "ALL", "READ")
			require.NoError(t, err)
			require.Equal(t, part.IsNull(), false)
			return strings.Contains(part.Text, key)
		})
	}
	awaitKey(scannedLast)
	standby.AwaitConverged() // lets the scan's last requests end
	put(c, "end of the batch", "v")
	require.NoError(t, c.setRole(roles.AtPoint, at))
	awaitKey("end of the batch")
}

// lineClient is a raw connection.
type lineClient struct {
	t *testing.T
	net.Conn
	in *bufio.Reader
}

func (s appliedStore) send(commands string) lineClient {
	conn := require.Dial(s.t, s.Addr())
	require.Success(s.t)(io.WriteString(conn, commands+"\r\n"))
	return lineClient{s.t, conn, bufio.NewReader(conn)}
}

// await reads up to a line with the prefix.
func (c lineClient) await(prefix string) {
	c.t.Helper()
	for line := ""; !strings.HasPrefix(line, prefix); {
		var err error
		line, err = c.in.ReadString('\n')
		require.NoError(c.t, err)
	}
}

func (c lineClient) awaitClose() {
	c.t.Helper()
	require.Success(c.t)(io.ReadAll(c.in))
}

//test:timing
func TestDemotionEndsWorkersAndSubscribers(t *testing.T) {
	for name, planned := range map[string]bool{"planned": true, "fenced": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newAppliedStore(t, embed.RouterConfig{})
			s.do("CONFIG", "SET", "redeliver", "q*")
			s.do("CONFIG", "SET", "redeliver-window", "3600000")
			s.do("LPUSH", "q", "first", "second")
			worker, blocked, subscriber := s.send("RPOP q"), s.send("BLPOP other 0"), s.send("SUBSCRIBE c")
			worker.await("first")
			subscriber.await(":1")
			require.Eventually(t, "a client blocks", func() bool { return strings.Contains(s.reply("INFO", "clients"), "blocked_clients:1") })

			c, queued := s.claim(), "[second first]"
			if planned {
				done := make(chan error, 1)
				go func() { done <- c.demote(place{}) }()
				require.Eventually(t, "a pop is held", func() bool {
					s.send("RPOP q:empty")
					return strings.Count(s.reply("CLIENT", "LIST"), "flags=b") > 1
				})
				require.Success(t)(io.WriteString(worker, "SET recorded first\r\nRPOP q\r\n"))
				worker.await("+OK")
				require.NoError(t, <-done)
				queued = "[second]"
			} else {
				require.NoError(t, c.setRole(roles.Demoted, place{}))
			}
			blocked.await("-UNBLOCKED")
			for _, client := range []lineClient{worker, blocked, subscriber, s.send("SUBSCRIBE c")} {
				client.awaitClose()
			}
			require.Eventually(t, "the demotion is final", func() bool { return c.ask() == nil && c.Final != 0 })
			require.Equal(t, s.reply("LRANGE", "q", 0, -1), queued)

			require.NoError(t, c.setRole(roles.Primary, place{}))
			s.send("RPOP q").await("$")
		})
	}
}
