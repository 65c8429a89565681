package migrate_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/migrate"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

func TestMain(m *testing.M) {
	logging.Disable()
	goleak.VerifyTestMain(m)
}

// testTimeout bounds every wait. Only a failing test reaches it.
const testTimeout = require.WaitLimit

// server is a Redis or a store, as its clients see it.
type server struct {
	t       *testing.T
	addr    string
	clients map[int]*redis.Client // by database
}

func newServer(t *testing.T, addr string) *server {
	s := &server{t: t, addr: addr, clients: map[int]*redis.Client{}}
	t.Cleanup(s.disconnect)
	return s
}

func (s *server) disconnect() {
	for _, c := range s.clients {
		_ = c.Close()
	}
	clear(s.clients)
}

func (s *server) db(n int) *redis.Client {
	if s.clients[n] == nil {
		s.clients[n] = redis.NewClient(&redis.Options{Addr: s.addr, DB: n, ReadTimeout: testTimeout, WriteTimeout: testTimeout})
	}
	return s.clients[n]
}

// do runs a command, whose words are separated by spaces, and returns its reply as text.
func (s *server) do(db int, format string, args ...any) string {
	s.t.Helper()
	words := difftest.SplitWords(fmt.Sprintf(format, args...))
	reply, err := s.db(db).Do(s.t.Context(), words...).Result()
	if err == redis.Nil {
		return "nil"
	} else if err != nil {
		s.t.Fatalf("%.60v: %v", words, err)
	}
	return fmt.Sprint(reply)
}

// fill sets the keys prefix0, prefix1, … to "v".
func (s *server) fill(db int, prefix string, keys int) {
	s.t.Helper()
	var pairs []any
	for i := range keys {
		pairs = append(pairs, fmt.Sprint(prefix, i), "v")
	}
	require.NoError(s.t, s.db(db).MSet(s.t.Context(), pairs...).Err())
}

// contents returns "value expiry" by "database key", without the keys that are about to expire. The expiry
// is in Unix seconds.
func (s *server) contents(databases int) map[string]string {
	s.t.Helper()
	ctx, all := s.t.Context(), map[string]string{}
	for db := range databases {
		keys, err := s.db(db).Keys(ctx, "*").Result()
		require.NoError(s.t, err)
		keys = slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, "dsctl-loading:") && strings.Count(key, ":") == 2 })
		p := s.db(db).Pipeline()
		values, expiries := make([]*redis.StringCmd, len(keys)), make([]*redis.DurationCmd, len(keys))
		for i, key := range keys {
			values[i], expiries[i] = p.Get(ctx, key), p.ExpireTime(ctx, key)
		}
		_, _ = p.Exec(ctx)
		for i, key := range keys {
			value, err := values[i].Result()
			if redis.HasErrorPrefix(err, "WRONGTYPE") {
				value, err = testbed.ReadValue(ctx, s.db(db), key)
			}
			if err != nil && err != redis.Nil {
				s.t.Fatal(err)
			}
			if at := int64(expiries[i].Val().Seconds()); expiries[i].Val() == -1 || at > time.Now().Unix()+60 {
				all[fmt.Sprint(db, " ", key)] = fmt.Sprint(value, " ", at)
			}
		}
	}
	return all
}

func assertSame(t *testing.T, want, got map[string]string) {
	t.Helper()
	wrong := 0
	for _, side := range []map[string]string{want, got} {
		for key := range side {
			if want[key] != got[key] && wrong < 10 {
				wrong++
				t.Errorf("key %.40q: the store has %.60q, want %.60q", key, got[key], want[key])
			}
		}
	}
}

// redisServer is a redis-server process that can be restarted.
type redisServer struct {
	*server
	port string
	args []string
	cmd  *exec.Cmd
	log  bytes.Buffer // may be read only while cmd is nil
}

func startRedis(t *testing.T, settings ...string) *redisServer {
	t.Helper()
	r := &redisServer{server: newServer(t, testbed.FreePort().String())}
	_, r.port, _ = net.SplitHostPort(r.addr)
	r.args = append([]string{"--bind", "127.0.0.1", "--port", r.port, "--save", "", "--repl-diskless-sync-delay", "0", "--dir", t.TempDir()}, settings...)
	t.Cleanup(func() {
		if r.kill(); t.Failed() {
			t.Logf("the log of redis-server at %s:\n%s", r.addr, &r.log)
		}
	})
	r.start()
	return r
}

func (r *redisServer) start() {
	r.t.Helper()
	cmd := exec.Command(difftest.Need(r.t, "redis-server", "redis-server"), r.args...)
	cmd.Stdout, cmd.WaitDelay = &r.log, time.Second
	require.NoError(r.t, cmd.Start())
	r.cmd = cmd
	require.Eventually(r.t, "redis-server to listen", func() bool {
		c, err := net.Dial("tcp", r.addr)
		return err == nil && c.Close() == nil
	})
	require.Eventually(r.t, "redis-server to load", func() bool { return r.db(0).Ping(r.t.Context()).Err() == nil })
}

func startReplica(t *testing.T, primary *redisServer) *redisServer {
	r := startRedis(t)
	r.follow(primary.addr)
	return r
}

func (r *redisServer) follow(addr string) {
	r.do(0, "REPLICAOF %s", strings.Replace(addr, ":", " ", 1))
	require.Eventually(r.t, "the replica", func() bool { return strings.Contains(r.do(0, "INFO replication"), "link_status:up") })
}

// save writes a dump. Redis refuses that while it sends a snapshot to the copy.
func (r *redisServer) save() {
	require.Eventually(r.t, "SAVE", func() bool { return r.db(0).Save(r.t.Context()).Err() == nil })
}

func (r *redisServer) kill() {
	if r.disconnect(); r.cmd != nil {
		_ = r.cmd.Process.Kill()
		_ = r.cmd.Wait()
		r.cmd = nil
	}
}

// storeDatabases is small because a scan of the store takes many round trips for each database, even an
// empty one.
const storeDatabases = 2

func startStore(t *testing.T, cfg embed.RouterConfig) *server {
	cfg.Databases = cmp.Or(cfg.Databases, storeDatabases)
	return newServer(t, embedtest.New(t, cfg).Router().ClientsAddr())
}

func startProxy(t *testing.T, upstream string) *faultproxy.Proxy {
	t.Helper()
	p, err := faultproxy.New()
	require.NoError(t, err)
	t.Cleanup(p.Close)
	p.Upstream(upstream)
	return p
}

// migration is a migrate.Migration that copies in the background.
type migration struct {
	*migrate.Migration
	cfg         migrate.Config
	t           *testing.T
	stop, abort context.CancelFunc
	done        chan struct{}
	result      migrate.Result
	err         error
	notes       sync.Map
}

// method is an option of newMigration, which scans by default.
type method = func(*migrate.Config)

func replicating(c *migrate.Config) { c.Scan = false }

// withEachMethod runs a test with scanning and with replication.
func withEachMethod(t *testing.T, test func(*testing.T, method)) {
	t.Parallel()
	t.Run("scan", func(t *testing.T) { test(t, func(*migrate.Config) {}) })
	t.Run("replication", func(t *testing.T) { test(t, replicating) })
}

func newMigration(t *testing.T, source, store string, changes ...func(*migrate.Config)) *migration {
	m := &migration{t: t, done: make(chan struct{})}
	cfg := migrate.Config{
		Source: migrate.Endpoint{Addr: source}, Store: migrate.Endpoint{Addr: store}, Fast: true, Scan: true, Timeout: testTimeout,
		Note: func(text string) { t.Log(text); m.notes.Store(text, true) },
	}
	for _, change := range changes {
		change(&cfg)
	}
	m.Migration, m.cfg = migrate.New(cfg), cfg
	m.ShortenWaits()
	return m
}

// Verify uses a Migration of its own while the copy runs, as a second dsctl does.
func (m *migration) Verify(ctx context.Context) (migrate.Verification, error) {
	if m.stop != nil && !m.ended() {
		return migrate.New(m.cfg).Verify(ctx)
	}
	return m.Migration.Verify(ctx)
}

func (m *migration) check() *migrate.Plan {
	m.t.Helper()
	plan, err := m.Check(m.t.Context())
	require.NoError(m.t, err)
	return plan
}

// start checks, and starts to copy.
func (m *migration) start() *migration {
	m.t.Helper()
	if plan := m.check(); len(plan.Problems) > 0 {
		m.t.Fatal(plan.Problems)
	}
	return m.startCopy()
}

func (m *migration) startCopy() *migration {
	var ctx, stop context.Context
	ctx, m.abort = context.WithCancel(m.t.Context())
	stop, m.stop = context.WithCancel(context.Background())
	go func() {
		defer close(m.done)
		m.result, m.err = m.Copy(ctx, stop)
	}()
	m.t.Cleanup(func() { <-m.done; m.stop() })
	return m
}

func (m *migration) ended() bool {
	select {
	case <-m.done:
		return true
	default:
		return false
	}
}

// awaitSync waits until the store has all changes from before the call.
func (m *migration) awaitSync() *migration {
	m.t.Helper()
	m.awaitSyncFor(require.WaitLimit)
	return m
}

// awaitSyncFor is awaitSync for a copy whose size a flag sets.
func (m *migration) awaitSyncFor(limit time.Duration) {
	m.t.Helper()
	began := time.Now()
	err := require.Poll(m.t.Context(), limit, func() bool {
		if m.ended() {
			m.t.Fatalf("the copy has ended: %v", m.err)
		}
		elapsed, s := time.Since(began), m.Status()
		return s.Phase == migrate.Following && s.Lag < elapsed
	})
	if err != nil {
		m.t.Fatalf("the copy has not caught up: %v", err)
	}
}

func (m *migration) awaitNote(part string) {
	m.t.Helper()
	require.Eventually(m.t, "the note "+part, func() (found bool) {
		m.notes.Range(func(text, _ any) bool {
			found = strings.Contains(text.(string), part)
			return !found
		})
		return found
	})
}

func (m *migration) awaitEnd() error {
	m.t.Helper()
	require.Eventually(m.t, "the copy to end", m.ended)
	return m.err
}

// cutOver returns the result, which must have exactly the given problems.
func (m *migration) cutOver(problems ...string) migrate.Result {
	m.t.Helper()
	if m.stop(); m.awaitEnd() != nil {
		m.t.Fatal(m.err)
	}
	assertTexts(m.t, m.result.Problems, problems...)
	return m.result
}

// assertTexts fails unless each text contains the part at its position.
func assertTexts(t *testing.T, texts []string, parts ...string) {
	t.Helper()
	if len(texts) != len(parts) {
		t.Fatalf("got %q, want %q", texts, parts)
	}
	for i := range parts {
		if !strings.Contains(texts[i], parts[i]) {
			t.Errorf("got %q, want %q", texts[i], parts[i])
		}
	}
}
