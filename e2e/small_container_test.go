package e2e

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestSmallContainer imports keys that need more than a quarter of 64 MiB, and restarts with them.
func TestSmallContainer(t *testing.T) {
	parallelDockerTest(t)
	r := &replaced{t: t, dir: t.TempDir()}
	socket := difftest.StartRedis(t, "--dir", r.dir, "--enable-debug-command", "yes")
	r.shell(`printf 'debug populate 115000 %0110d\nsave\n' 0 | redis-cli -s ` + socket + `; chmod a+r dump.rdb`)
	id := r.shell("docker create --name " + newName() + " --memory 64m --memory-swap 64m ds:local redis-server")
	t.Cleanup(func() { r.shell("docker logs --tail 5 " + id + " >&2; docker rm -fv " + id) })
	r.shell("docker cp dump.rdb " + id + ":/data/")
	cli := "docker exec " + id + " redis-cli "
	for range 2 {
		r.shell("docker restart -t 0 " + id)
		r.shell(`timeout 120 sh -c 'until [ "$(` + cli + `dbsize 2>&1)" = 115000 ]; do sleep 1; done'`)
	}
	require.Equal(t, r.shell(cli+"set key value"), "OK")
	require.Equal(t, r.shell(cli+"save"), "OK")
}
