package stories

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Strings of up to a few megabytes give the same replies and notifications as in Redis.
//
//test:large
func TestLongStringsAnswerAsRedisDoes(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone, MaxValue: 16 << 20})
	difftest.RunStrings(t, c.Addr(), require.Seeds(t, 7), 400, math.MaxInt)
	c.AwaitConverged()
}

// So do all commands if a partial write makes even a short string paged, and most pages are not cached.
//
//test:large
func TestPagedStringsAnswerAsRedisDoes(t *testing.T) {
	t.Parallel()
	addr := startTunedStore(t, func(c *step.Config) {
		c.Durability = wire.DurabilityNone
		c.Trees.FlatBytes, c.Trees.PageBytes, c.Trees.SmallBytes = 1, 128, 0
		c.Trees.CheckpointBytes, c.Trees.CacheBytes = 200, 4<<10
	})
	difftest.Run(t, addr, require.Seeds(t, 8), 300)
	difftest.RunEvents(t, addr, require.Seeds(t, 4), 300)
	difftest.RunStrings(t, addr, require.Seeds(t, 7), 400, 3000)
}

// startTunedStore starts a router with settings that package embed does not offer, and one server. It returns
// the address for clients.
func startTunedStore(t *testing.T, tune func(*step.Config)) string {
	cfg := router.Config{Router: config.DefaultRouter()}
	cfg.Servers, cfg.Clients = "127.0.0.1:0", "127.0.0.1:0"
	cfg.Data, cfg.SecretFile = t.TempDir(), filepath.Join(t.TempDir(), "secret")
	cfg.Core.Geometry = placement.New(1, 0, 16)
	tune(&cfg.Core)
	r := router.New(cfg)
	check(t, r.Start(t.Context()))
	t.Cleanup(r.TurnOff)
	s := embed.Server(embed.ServerConfig{Router: r.ServersAddr(), Data: t.TempDir(), SecretFile: cfg.SecretFile})
	check(t, s.Start())
	t.Cleanup(s.TurnOff)
	require.Eventually(t, "the server", func() bool { return r.Ready() == nil })
	return r.ClientsAddr()
}

// writeLog builds a paged string with APPEND, and returns its content.
func writeLog(t *testing.T, rdb *redis.Client, key string) string {
	t.Helper()
	var log strings.Builder
	for i := range 4 {
		lines := strings.Repeat(numberedJob(i), 50)
		log.WriteString(lines)
		check(t, rdb.Append(testContext(t), key, lines).Err())
	}
	return log.String()
}

// A new router has no record in its cache, and first reads only the head, which lacks the length.
func TestPagedStringSurvivesARestart(t *testing.T) {
	t.Parallel()
	c := start(t)
	rdb, ctx := rawClient(t, c), testContext(t)
	var log string
	for _, key := range []string{"alone", "pipeline", "transaction", "script"} {
		log = writeLog(t, rdb, key)
	}
	c.KillRouter()
	c.StartRouter()
	c.AwaitInSync()
	rdb, length := rawClient(t, c), int64(len(log))

	require.Equal(t, rdb.StrLen(ctx, "alone").Val(), length)
	for key, p := range map[string]redis.Pipeliner{"pipeline": rdb.Pipeline(), "transaction": rdb.TxPipeline()} {
		exists, got := p.Exists(ctx, key), p.StrLen(ctx, key)
		require.Success(t)(p.Exec(ctx))
		require.Equal(t, exists.Val(), 1)
		require.Equal(t, got.Val(), length)
	}
	require.Equal(t, rdb.Eval(ctx, "return redis.call('strlen', 'script')", nil).Val(), any(length))
	require.Equal(t, rdb.Get(ctx, "alone").Val() == log, true)
}

// A plain SET replaces a paged string without a server, and the pages are deleted once the servers are back.
func TestSetReplacesAPagedStringDuringAnOutage(t *testing.T) {
	t.Parallel()
	c := start(t)
	rdb, ctx := rawClient(t, c), testContext(t)
	writeLog(t, rdb, "log")
	c.StopServer(0, 1, 2)
	check(t, rdb.Set(ctx, "log", "short", 0).Err())
	require.Equal(t, rdb.Append(ctx, "log", "er").Val(), 7)
	for n := range 3 {
		c.StartServer(n)
	}
	c.AwaitInSync()
	require.Equal(t, rdb.Get(ctx, "log").Val(), "shorter")
	awaitUsedMemory(c, rdb, "all pages are deleted", func(used int) bool { return used < 1000 })
}

// GET returns the longest value that SET accepts, and a longer one changes nothing.
//
//test:large
func TestSetPagesAStringAboveMaxValue(t *testing.T) {
	t.Parallel()
	for _, budget := range []int64{16 << 20, 40 << 20} {
		c := embedtest.New(t, embed.RouterConfig{TransactionBudget: budget})
		rdb, ctx := rawClient(t, c), testContext(t)
		longest := strings.Repeat("0123456789abcdef", int(budget)/64*31/16)
		check(t, rdb.Set(ctx, "k", longest, time.Hour).Err())
		require.ErrorContains(t, rdb.Set(ctx, "k", longest+"x", 0).Err(), "(--transaction-budget)")
		c.KillRouter()
		c.StartRouter()
		c.AwaitInSync()
		rdb = rawClient(t, c)
		require.Equal(t, rdb.Get(ctx, "k").Val() == longest, true)
		require.Equal(t, rdb.TTL(ctx, "k").Val() > 0, true)
		check(t, rdb.Set(ctx, "k", longest, 0).Err())
		check(t, rdb.Set(ctx, "k", "short", 0).Err())
		awaitUsedMemory(c, rdb, "all pages are deleted", func(used int) bool { return used < 1000 })
	}
}

// An offset that overflows is refused, also after a transaction has written the key.
func TestHugeOffsetInATransaction(t *testing.T) {
	t.Parallel()
	rdb, ctx := rawClient(t, start(t)), testContext(t)
	p := rdb.TxPipeline()
	p.Append(ctx, "k", "first")
	huge := p.SetRange(ctx, "k", math.MaxInt64, "x")
	last := p.Append(ctx, "k", "last")
	_, err := p.Exec(ctx)
	require.ErrorIs(t, err, huge.Err())
	require.ErrorContains(t, huge.Err(), "string exceeds maximum allowed size")
	require.Equal(t, last.Val(), 9)
}
