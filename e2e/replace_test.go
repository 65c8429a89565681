package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// maxIdleKiB limits the resident memory of an idle container.
const maxIdleKiB = 64 << 10

// TestReplaceRedisImage changes the images of five Redis services. Each must become healthy, enforce its
// password, and have its data after it is killed and created anew. Then one moves to separate servers, and
// back to Redis.
func TestReplaceRedisImage(t *testing.T) {
	parallelDockerTest(t)
	r := replaceImages(t)
	for _, service := range r.Services() {
		require.NoError(t, r.connect(service).Set(t.Context(), "key", service, 0).Err())
		resident := r.shell(`docker top ` + r.container(service) + ` -o pid,rss,comm | awk '/-server/ { print $2 }'`)
		if n, err := strconv.Atoi(resident); err != nil || n > maxIdleKiB {
			t.Errorf("%s uses %s KiB", service, resident)
		}
		require.NoError(t, r.Kill(t.Context(), service))
	}
	require.Success(t)(r.Compose(t.Context(), "rm", "-f", "-v")) // with any volume that the file does not name
	require.NoError(t, r.Up(t.Context()))
	for _, service := range r.Services() {
		if got := r.connect(service).Get(t.Context(), "key"); got.Val() != service {
			t.Errorf("%s: %v", service, got)
		}
	}
	awaitSearch(t, r.connect("flags"))
	awaitRestorePoint(t, r.connect("flags"))
	r.shell("docker exec " + r.container("flags") + " sh -ec 'dsctl export /archive | grep flags; test -s /etc/ssl/certs/ca-certificates.crt'")

	separate := compose(t)
	r.shell("docker exec -e DS_PASSWORD=secret " + r.container("directory") + " dsctl backup - > move.rdb.zst")
	repository, err := filepath.Abs("..")
	require.NoError(t, err)
	r.shell(fmt.Sprintf("COMPOSE_PROJECT_NAME=%s '%s/deploy/dsctl' restore - < move.rdb.zst", separate.Project, repository))
	if got := separate.client.MGet(t.Context(), "key", "imported"); fmt.Sprint(got.Val()) != "[directory redis]" {
		t.Errorf("after the move: %v", got)
	}

	r.shell("docker stop " + r.container("directory")) // this writes the dump
	r.shell("docker cp " + r.container("directory") + ":/data/dump.rdb .")
	require.Equal(t, r.shell("redis-cli -s "+difftest.StartRedis(t, "--dir", r.dir)+" get key"), "directory")
	r.shell("docker run --rm --name " + newName() + " -v " + r.Project + "_archive:/archive ds:local dsctl export /archive --rdb - > dump.rdb")
	require.Equal(t, r.shell("redis-cli -s "+difftest.StartRedis(t, "--dir", r.dir)+" get key"), "flags")
}

// replaced is the project of testdata/replace.
type replaced struct {
	*testbed.Containers
	t   *testing.T
	dir string
}

func replaceImages(t *testing.T) *replaced {
	r := &replaced{t: t, dir: t.TempDir()}
	require.NoError(t, os.CopyFS(r.dir, os.DirFS("testdata/replace")))
	r.shell(`mkdir redis; sed -i 's/image: .*/image: ds:local/' docker-compose.yml`)
	socket := difftest.StartRedis(t, "--dir", filepath.Join(r.dir, "redis"), "--appendonly", "yes")
	r.shell(`printf 'set key old\nsave\nset imported redis\n' | redis-cli -s ` + socket)
	var err error
	r.Containers, err = testbed.NewContainers(t.Context(), r.dir, runID)
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, service := range r.Services() {
			if t.Failed() {
				_ = r.Logs(context.Background(), t.Output(), service, 20)
			}
		}
		require.NoError(t, r.Destroy(context.Background()))
		r.shell(`[ "$(id -u)" = 0 ] || docker run --rm --name ` + newName() + ` -v "$PWD:/project" ds:local rm -r /project/redis`)
	})
	require.NoError(t, r.Up(t.Context()))
	return r
}

func (r *replaced) shell(script string) string {
	r.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir, cmd.Stderr = r.dir, r.t.Output()
	out, err := cmd.Output()
	require.NoError(r.t, err)
	return strings.TrimSpace(string(out))
}

// awaitOutput repeats a script until it prints want. It pauses after a miss, because the script may be expensive.
func (r *replaced) awaitOutput(script, want string) {
	r.t.Helper()
	require.NoError(r.t, testbed.Until(r.t.Context(), waitTimeout, script+" prints "+want, func(ctx context.Context) (bool, string) {
		got, err := readOutput(waitTimeout, "sh", "-ec", script)
		if got != want {
			load.Sleep(ctx, time.Second) //lint:duration it limits nothing
		}
		return got == want, fmt.Sprint(got, err)
	}))
}

// container returns a shell expression for the ID of a service's container.
func (r *replaced) container(service string) string {
	return fmt.Sprintf("$(docker ps -aq -f label=com.docker.compose.project=%s -f label=com.docker.compose.service=%s)", r.Project, service)
}

// connect waits until a service is healthy, checks that it needs its password, and returns a client.
func (r *replaced) connect(service string) *redis.Client {
	r.t.Helper()
	id := r.shell("echo " + r.container(service))
	r.awaitOutput("docker inspect -f '{{.State.Health.Status}}' "+id, "healthy")
	addr := r.shell("docker port " + id + " 6379")
	refusesWithoutPassword(r.t, addr)
	db := redis.NewClient(&redis.Options{Addr: addr, Password: "secret", ReadTimeout: waitTimeout})
	r.t.Cleanup(func() { db.Close() })
	return db
}
