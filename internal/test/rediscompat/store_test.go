package rediscompat

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// start runs an idle store with two servers until the test ends, and returns its address.
func start(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	router := embed.Router(embed.RouterConfig{
		Data: filepath.Join(dir, "router"), NumberOfServers: 2, Durability: embed.DurabilityNone,
		ScriptOperations: 50_000_000, ScriptBytes: 1 << 30, // one scripting test packs 200,000 numbers
	})
	require.NoError(t, router.Start())
	t.Cleanup(router.TurnOff)
	for n := range 2 {
		server := embed.Server(embed.ServerConfig{Router: router.ServersAddr(), Number: n, Data: filepath.Join(dir, fmt.Sprint("server-", n))})
		require.NoError(t, server.Start())
		t.Cleanup(server.TurnOff)
	}
	require.NoError(t, router.AwaitInSync(t.Context()))
	return router.ClientsAddr()
}

// defineStore returns a store of processes that has not been started. It is closed when the test ends. A
// failed test prints the routers' logs, which show an unplanned election.
func defineStore(t *testing.T, c testbed.Config) *testbed.Processes {
	c.Binaries, c.Dir = buildBinaries(t), t.TempDir()
	store, err := testbed.New(c)
	require.NoError(t, err)
	t.Cleanup(func() {
		if store.Close(); t.Failed() {
			for _, p := range store.Routers {
				t.Logf("%s:\n%s", p.Name, p.Tail(15))
			}
		}
	})
	return store
}

// startStore starts a store of processes, and waits until every router reports the servers in sync.
func startStore(t *testing.T, c testbed.Config) *testbed.Processes {
	store := defineStore(t, c)
	require.NoError(t, store.Start(t.Context()))
	for _, router := range store.Routers {
		db := redis.NewClient(&redis.Options{Addr: router.Flag("--clients")})
		defer db.Close()
		require.NoError(t, testbed.WaitInSync(t.Context(), db, testbed.Servers, waitTimeout))
	}
	return store
}

func awaitLeader(t *testing.T, store *testbed.Processes) *testbed.Program {
	leader, err := store.WaitForLeader(t.Context())
	require.NoError(t, err)
	return leader
}
