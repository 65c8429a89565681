package rediscompat

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/test/require"
)

// start runs an idle store with two servers until the test ends, and returns its address.
func start(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	router := embed.Router(embed.RouterConfig{
		Data: filepath.Join(dir, "router"), NumberOfServers: 2, Durability: embed.DurabilityNone,
		Deadline: 20 * time.Second, AwayAfter: time.Minute, // no server times out, however busy the machine is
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
