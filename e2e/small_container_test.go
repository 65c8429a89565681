package e2e

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestSmallContainer imports keys that need more than a quarter of 64 MiB, and restarts with them.
func TestSmallContainer(t *testing.T) {
	parallelDockerTest(t)
	r := &replaced{t: t, dir: t.TempDir()}
	socket := difftest.StartRedis(t, "--dir", r.dir, "--enable-debug-command", "yes")
	r.shell(`printf 'debug populate 115000 %0110d\nsave\n' 0 | redis-cli -s ` + socket + `; chmod a+r dump.rdb`)
	id := r.shell("docker create --name " + newName() + " --memory 64m --memory-swap 64m -p 127.0.0.1::6379 ds:local redis-server")
	t.Cleanup(func() { r.shell("docker logs --tail 5 " + id + " >&2; docker rm -fv " + id) })
	r.shell("docker cp dump.rdb " + id + ":/data/")
	cli := "docker exec " + id + " redis-cli "
	for range 2 {
		r.shell("docker restart -t 0 " + id)
		r.awaitImport(id, "115000")
	}
	require.Equal(t, r.shell(cli+"set key value"), "OK")
	require.Equal(t, r.shell(cli+"save"), "OK")
}

// awaitImport waits until a container has that many keys. It asks from the host, because a client inside the container
// would take memory from the import at every poll.
func (r *replaced) awaitImport(id, keys string) {
	clients := port(r.shell("docker port " + id + " 6379"))
	awaitWork(r.t, "the container has all keys", func(ctx context.Context) (int64, error) {
		size, err := readOutput(waitTimeout, "redis-cli", "-p", clients, "dbsize")
		if size == keys {
			return 0, nil
		}
		load.Sleep(ctx, time.Second) //lint:duration it limits nothing
		logged := r.shell("docker logs " + id + ` 2>&1 | sed -nE 's/.*"done": ([0-9]+).*/\1/p' | tail -n 1`)
		imported, _ := strconv.ParseInt(logged, 10, 64) // 0 before the first report
		return imported, fmt.Errorf("%d keys are imported, and DBSIZE gives %q, %v", imported, size, err)
	})
}
