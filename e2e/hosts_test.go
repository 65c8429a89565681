package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/doctest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// threeHosts simulates three hosts. Each is a directory in home plus a container whose network its
// processes share, so that it has its own address and ports. It returns their client addresses, and an
// environment in which ssh reaches them.
func threeHosts(t *testing.T, home string) (clients, env []string) {
	name, tools := newName(), t.TempDir()
	require.NoError(t, docker("network", "create", name))
	t.Cleanup(func() { require.NoError(t, removeObjects(name)) })
	for n := range 3 {
		host, port := fmt.Sprint("host-", n), testbed.FreePort().String()
		clients = append(clients, port)
		require.NoError(t, os.Mkdir(filepath.Join(home, host), 0o700))
		// A placeholder: a server that cannot reach a router does nothing.
		require.NoError(t, docker("run", "-d", "--name", name+"-"+host, "--network", name, "--network-alias", host, "-p", port+":6379",
			serverImage, "--number=0", "--router=127.0.0.1:9", "--ops=127.0.0.1:9"))
	}
	require.NoError(t, os.WriteFile(filepath.Join(home, "network.yml"), []byte(`version: "3.8"
services:
  router: {network_mode: "container:$HOST"}
  server: {network_mode: "container:$HOST"}
`), 0o600))
	for tool, line := range map[string]string{
		"make": "", // the images exist, and all hosts share one Docker engine
		"ssh": `[ "$1" != -n ] || { shift; exec </dev/null; }
host=$1; shift
cd "$HOME/$host" && HOST="` + name + `-$host" COMPOSE_PROJECT_NAME="` + name + `-$host" COMPOSE_FILE="docker-compose.yml:$HOME/network.yml" exec sh -c "$*"`,
		"scp": `cp -rp "$2" "$HOME/${3%:}/"`,
		"docker": `case $1 in save | load) exit ;; esac
PATH=${PATH#*:}
[ "$1" != compose ] || docker compose version >/dev/null 2>&1 || { shift; exec docker-compose "$@"; }
exec docker "$@"`,
	} {
		require.NoError(t, doctest.Tool(tools, tool, line))
	}
	return clients, append(os.Environ(), "HOME="+home, "PATH="+tools+":"+os.Getenv("PATH"))
}

// TestSeveralHosts runs the commands of docs/installation.md and docs/recovery.md. The store must survive the loss
// of a host, and the page's recovery procedure must handle the loss of two routers' disks.
//
//test:full
func TestSeveralHosts(t *testing.T) {
	parallelDockerTest(t)
	blocks, err := doctest.Blocks("..")
	require.NoError(t, err)
	home := t.TempDir()
	clients, env := threeHosts(t, home)
	paste := func(b doctest.Block) {
		t.Helper()
		ctx, cancel := testbed.WithTimeout(context.Background(), 5*waitTimeout)
		defer cancel()
		out, err := b.Paste(ctx, "..", env)
		t.Logf("%s\n%s", b.Place, out)
		require.NoError(t, err)
	}
	blocks = slices.DeleteFunc(blocks, func(b doctest.Block) bool { return !b.Hosts() })
	if len(blocks) != 2 {
		t.Fatalf("found %d multi-host command blocks; update this test to run each", len(blocks))
	}
	begin, wayOut := blocks[0], blocks[1]
	paste(begin)

	settings, err := os.ReadFile(filepath.Join(home, "ds", "router.env"))
	require.NoError(t, err)
	_, password, _ := strings.Cut(string(settings), "DS_REQUIREPASS=")
	replace := func(n int, before, value string) {
		t.Helper()
		c := redis.NewClient(&redis.Options{Addr: clients[n], Password: strings.TrimSpace(password)})
		defer c.Close()
		require.NoError(t, testbed.Until(context.Background(), waitTimeout, fmt.Sprintf("host %d has %q", n, before), func(ctx context.Context) (bool, string) {
			got, err := c.Get(ctx, "key").Result()
			return got == before && (err == nil || err == redis.Nil), fmt.Sprint(got, err)
		}))
		require.NoError(t, c.Set(context.Background(), "key", value, 0).Err())
	}
	replace(0, "", "first")
	paste(doctest.Block{Place: "a loss", Text: `ssh -n host-0 "cd ds && docker compose kill"`})
	replace(1, "first", "second")
	paste(doctest.Block{Place: "two disks are lost", Text: `ssh -n host-0 "cd ds && docker compose start server"
ssh -n host-2 "cd ds && docker compose exec -T router /dsctl --timeout 1m converged --wait"
for n in 0 1; do ssh -n host-$n 'cd ds && docker compose rm -sf router && docker volume rm ${HOST}_router'; done`})
	paste(wayOut)
	replace(0, "second", "third")
}
