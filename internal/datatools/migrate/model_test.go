package migrate_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/migrate"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// TestAgainstModel copies a redis-server under random writes, expiries, restarts, swaps, latency and broken
// connections, while other clients write to the store. The model: a key that a client has written in the
// store ends as that client left it, and every other key ends as it is in the source. Every third
// history follows the replication stream.
//
//	TEST_SCALE=20 go test ./internal/datatools/migrate -run AgainstModel
func TestAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range require.Seeds(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			runHistory(t, seed)
		})
	}
}

const (
	modelDatabases = 3
	shapedKeys     = 3 // in each database
)

type history struct {
	rng                   *rand.Rand
	source                *redisServer
	store                 *server
	storeProcesses        *embedtest.Cluster
	sourceLink, storeLink *faultproxy.Proxy
	databases             int               // in use so far
	written               map[string]string // by the store's clients, as server.contents has it; "": deleted
	serial                int
	hourLater             int64 // Unix seconds
}

func runHistory(t *testing.T, seed int) {
	h := &history{
		rng: rand.New(rand.NewPCG(uint64(seed), 0)), source: startRedis(t, "--hz", "100"),
		storeProcesses: embedtest.New(t, embed.RouterConfig{Killable: true, Databases: modelDatabases}),
		written:        map[string]string{}, hourLater: time.Now().Unix() + 3600,
	}
	h.store = newServer(t, h.storeProcesses.Router().ClientsAddr())
	h.sourceLink, h.storeLink = startProxy(t, h.source.addr), startProxy(t, h.store.addr)
	h.addDatabase()
	h.addDatabase()
	scan := seed%3 != 2
	if seed%4 == 3 && scan { // the source is polled
		h.source.args = append(h.source.args, "--rename-command", "CLIENT", "")
		h.restartSource()
	}
	m := newMigration(t, h.sourceLink.Addr(), h.storeLink.Addr(), func(c *migrate.Config) { c.Replace, c.Scan = seed%2 == 1, scan }).start()
	faults := []func(){
		h.restartSource, h.restartRouter, h.sourceLink.Cut, h.storeLink.Cut, h.addDatabase,
		func() { h.source.do(0, "SWAPDB 0 1") },
		func() {
			h.sourceLink.Both(faultproxy.Rules{Latency: time.Duration(h.rng.IntN(10)) * time.Millisecond})
		},
		// The store executes writes whose replies are lost.
		func() { h.storeLink.Down(faultproxy.Rules{ResetAfter: 600 + h.rng.IntN(4000)}) },
	}
	for step, fault := range h.rng.Perm(2 * len(faults)) {
		for range 4 {
			for range 60 {
				h.writeSource()
			}
			for i := 0; step > 3 && i < 3; i++ {
				h.writeStore()
			}
		}
		if step%4 == 1 {
			h.writeBurst()
		}
		faults[fault%len(faults)]()
		for range 240 {
			h.writeSource()
		}
		h.writeShape()
		if step == 3 || h.rng.IntN(2) == 0 {
			h.storeLink.Heal()
			m.awaitSync()
		}
	}
	h.storeLink.Heal()
	if m.stop(); m.awaitEnd() != nil {
		t.Fatal(m.err)
	}
	want := h.source.contents(modelDatabases)
	maps.Copy(want, h.written)
	assertSame(t, want, h.store.contents(modelDatabases))
	problems, deleted := []string{"changed on both sides"}, int64(0)
	if m.result.Vanished > 0 { // after the router's restart, a client's deletion looks like a loss
		problems = append(problems, "unless clients have deleted them")
	}
	assertTexts(t, m.result.Problems, problems...)
	for _, value := range h.written {
		if value == "" {
			deleted++
		}
	}
	if m.result.Vanished > deleted {
		t.Errorf("%d keys have vanished, but clients have deleted only %d", m.result.Vanished, deleted)
	}
	if n := m.result.Conflicts.Keys; n > int64(len(h.written)) {
		t.Errorf("%d conflicts, but clients have written only %d keys", n, len(h.written))
	}
}

// addDatabase begins to use a database. Its keys "s…" never change, and "d…" are never deleted in the
// source.
func (h *history) addDatabase() {
	if h.databases < modelDatabases {
		h.source.fill(h.databases, "s", 700)
		h.source.fill(h.databases, "d", 20)
		h.databases++
		for range shapedKeys {
			h.writeShape()
		}
		h.source.save()
	}
}

// restartSource loses the latest writes, as a crash does.
func (h *history) restartSource() {
	h.source.save()
	for range 50 {
		h.writeSource()
	}
	h.source.kill()
	h.source.start()
}

func (h *history) restartRouter() {
	h.storeProcesses.KillRouter()
	h.storeProcesses.StartRouter()
	h.store.disconnect()
	h.store.addr = h.storeProcesses.Router().ClientsAddr()
	h.storeLink.Upstream(h.store.addr)
	h.storeProcesses.AwaitInSync()
}

func (h *history) writeSource() {
	h.serial++
	db, key, other := h.rng.IntN(h.databases), h.rng.IntN(200), h.rng.IntN(200)
	switch h.rng.IntN(10) {
	case 0:
		h.source.do(db, "DEL k%d", key)
	case 1:
		h.source.do(db, "APPEND k%d x", key)
	case 2:
		h.source.do(db, "MSET k%d %d k%d %d", key, h.serial, other, h.serial)
		h.source.do(db, "RENAME k%d k%d", key, h.rng.IntN(200))
	case 3:
		h.source.do(db, "MOVE k%d %d", key, (db+1)%h.databases)
	case 4:
		h.source.do(db, "SET k%d %d PX %d", key, h.serial, 1+h.rng.IntN(300))
	case 5:
		h.source.do(db, "EXPIREAT k%d %d", key, h.hourLater+h.rng.Int64N(100))
	case 6:
		h.source.do(db, "PERSIST k%d", key)
	case 7:
		h.source.do(db, "SET d%d %d", key%20, h.serial)
	default:
		h.source.do(db, "SET k%d %d", key, h.serial)
	}
}

// writeShape gives one of the keys "v…" a value of any shape.
func (h *history) writeShape() {
	t, db := h.source.t, h.source.db(h.rng.IntN(h.databases))
	for _, words := range draw.Value(h.rng, fmt.Sprint("v", h.rng.IntN(shapedKeys)), draw.RedisShapes) {
		require.NoError(t, db.Do(t.Context(), words...).Err())
	}
}

// writeBurst changes up to more keys "b…" than a batch holds. It uses a script, so the copy reads nothing in between.
func (h *history) writeBurst() {
	const script = "for i = 1, ARGV[1] do redis.call('APPEND', 'b' .. i, 'x') end return 1"
	t, keys := h.source.t, draw.Burst(h.rng, migrate.BatchKeys)
	for db := range 2 { // otherwise SWAPDB would remove most keys of a database, which ends the copy
		require.NoError(t, h.source.db(db).Eval(t.Context(), script, nil, keys).Err())
	}
}

// writeStore is a client that has switched.
func (h *history) writeStore() {
	h.serial++
	db, key := h.rng.IntN(2), fmt.Sprint("k", h.rng.IntN(200))
	switch h.rng.IntN(3) {
	case 0:
		h.store.do(db, "SET %s client-%d", key, h.serial)
		h.written[fmt.Sprint(db, " ", key)] = fmt.Sprint("client-", h.serial, " 0")
	case 1:
		at := h.hourLater + 3600
		if value := h.store.do(db, "GETEX %s EXAT %d", key, at); value != "nil" {
			h.written[fmt.Sprint(db, " ", key)] = fmt.Sprint(value, " ", at)
		}
	case 2:
		key = fmt.Sprint("d", h.rng.IntN(20))
		h.store.do(db, "DEL %s", key)
		h.written[fmt.Sprint(db, " ", key)] = ""
	}
}

// TestSuccessAgainstModel kills the copy and starts it again, while the primary and its replica change roles.
// Either of them may be the source. The model: the store never has a TTL that the source has not given, and a
// copy without problems has exactly the keys of the server that clients write to.
func TestSuccessAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range require.Seeds(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			runFailoverHistory(t, seed)
		})
	}
}

func runFailoverHistory(t *testing.T, seed int) {
	h := &history{
		rng: rand.New(rand.NewPCG(uint64(seed), 1)), source: startRedis(t, "--hz", "100"),
		store: startStore(t, embed.RouterConfig{}), hourLater: time.Now().Unix() + 3600,
	}
	h.addDatabase()
	h.addDatabase()
	replica := startReplica(t, h.source)
	from := []string{h.source.addr, replica.addr}[seed%2]
	h.storeLink = startProxy(t, h.store.addr)
	start := func() *migration {
		m := newMigration(t, from, h.storeLink.Addr(), replace, func(c *migrate.Config) { c.Scan, c.NoVerify = seed%5 == 2, seed%4 == 1 })
		m.GiveUpOnDoubt()
		return m.start()
	}
	promote := func() {
		replica.do(0, "REPLICAOF NO ONE")
		h.source, replica = replica, h.source
		h.writeLeases()
	}
	m, excuses := start(), "lags behind"
	faults := []func(){
		func() { // the proxy lets no cleanup through
			h.storeLink.Upstream(testbed.FreePort().String())
			h.storeLink.Cut()
			m.abort()
			_ = m.awaitEnd()
			h.checkLeases()
			if h.writeLeases(); h.rng.IntN(4) == 0 {
				excuses += "|an unfinished copy"
			} else {
				h.store.runLines("CLIENT KILL TYPE normal; FLUSHALL")
			}
			h.storeLink.Upstream(h.store.addr)
			m = start()
		},
		func() { promote(); replica.follow(h.source.addr) },
		func() {
			h.storeLink.Both(faultproxy.Rules{Hold: true})
			h.writeLeases()
			h.writeBurst()
			h.storeLink.Heal()
		},
	}
	for _, fault := range h.rng.Perm(2 * len(faults)) {
		m.awaitSync()
		h.writeLeases()
		h.writeShape()
		faults[fault%len(faults)]()
		h.checkLeases()
	}
	m.awaitSync()
	if h.writeLeases(); seed%3 == 0 { // nobody tells the old primary
		promote()
		excuses += "|has become a primary"
	}
	m.stop()
	require.NoError(t, m.awaitEnd())
	h.checkLeases()
	t.Logf("problems: %q", m.result.Problems)
	if len(m.result.Problems) == 0 {
		assertSame(t, h.source.contents(storeDatabases), h.store.contents(storeDatabases))
	}
	for _, problem := range m.result.Problems {
		if !regexp.MustCompile(excuses).MatchString(problem) {
			t.Error(problem)
		}
	}
}

const longestLease = 3000 // milliseconds

// writeLeases mixes writeSource with counters that always have a short TTL.
func (h *history) writeLeases() {
	for range 150 {
		h.writeSource()
		h.source.do(0, "EVAL redis.call('SET',KEYS[1],0,'NX','PX',ARGV[1])redis.call('INCR',KEYS[1]) 1 lease%d %d",
			h.rng.IntN(40), 10+h.rng.IntN(longestLease-10)>>h.rng.IntN(8))
	}
}

func (h *history) checkLeases() {
	for i := range 40 {
		if ttl, _ := strconv.Atoi(h.store.do(0, "PTTL lease%d", i)); ttl == -1 || ttl > longestLease+1000 {
			h.store.t.Errorf("lease%d has a TTL of %d ms", i, ttl)
		}
	}
}
