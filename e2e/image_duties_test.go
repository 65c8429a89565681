package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// runImage starts ds:local with the options of docker run and a command, and waits until it serves.
func (r *replaced) runImage(options, command string) (id string) {
	r.t.Helper()
	id = r.shell(fmt.Sprintf("docker run -d --no-healthcheck --name %s %s ds:local %s", newName(), options, command))
	r.t.Cleanup(func() { r.shell("docker logs --tail 5 " + id + " >&2 || true; docker rm -fv " + id + " 2>&1 || true") })
	r.awaitOutput("docker logs "+id+" 2>&1 | grep -c 'Ready to accept'", "1")
	return id
}

// newVolume returns a named volume with a dump of Redis, which has the key "old".
func (r *replaced) newVolume() string {
	name := r.shell("docker volume create " + newName())
	r.t.Cleanup(func() { r.shell("docker volume rm " + name) })
	r.shell("docker run --rm -i --name " + newName() + " -v " + name + ":/volume ds:local sh -c 'cat > /volume/dump.rdb' < dump.rdb")
	return name
}

func TestStartCommandsFindTheDataOfTheirImages(t *testing.T) {
	parallelDockerTest(t)
	dir := t.TempDir()
	source := &replaced{t: t, dir: dir}
	source.shell(`printf 'set old redis\nsave\n' | redis-cli -s ` + difftest.StartRedis(t, "--dir", dir))
	for _, c := range []struct{ mount, options, command string }{
		{"/var/lib/redis", "-w /var/lib/redis", ""},
		{"/var/lib/redis-stack", "", "redis-stack-server --save 60 1"},
		{"/snapshots", "", "redis-stack-server --dir /snapshots"},
		{"/srv", "-e REDIS_DATA_DIR=/srv --entrypoint /entrypoint.sh", ""},
		{"/bitnami/redis/data", "", "/opt/bitnami/scripts/redis/run.sh --maxmemory 100mb"},
		{"/data", "", "keydb-server /etc/keydb/keydb.conf --server-threads 2"},
		{"/srv", "-e DFLY_dir=/srv", "dragonfly --logtostderr --proactor_threads=2"},
	} {
		t.Run(c.options+c.command, func(t *testing.T) {
			r := &replaced{t: t, dir: dir}
			options := "-v " + r.newVolume() + ":" + c.mount + " " + c.options
			first := r.runImage(options, c.command)
			require.Equal(t, r.shell("docker exec "+first+" redis-cli set new store"), "OK")
			require.Equal(t, r.shell("docker exec "+first+" stat -c %u /proc/1"), "999")
			require.Equal(t, strings.Contains(r.shell("docker logs "+first+" 2>&1"), "temporary"), false)
			r.shell("docker rm -fv " + first)
			require.Equal(t, r.shell("docker exec "+r.runImage(options, c.command)+" redis-cli mget old new"), "redis\nstore")
		})
	}
}

func TestBitnamisVariableImportsAppendOnlyFiles(t *testing.T) {
	parallelDockerTest(t)
	r := &replaced{t: t, dir: t.TempDir()}
	socket := difftest.StartRedis(t, "--dir", r.dir, "--appendonly", "yes", "--appendfsync", "always")
	r.shell(`printf 'save\nset old redis\n' | redis-cli -s ` + socket)
	volume := "-v " + r.newVolume() + ":/srv"
	r.shell("tar -c appendonlydir | docker run --rm -i --name " + newName() + " " + volume + " ds:local tar -xC /srv")
	id := r.runImage(volume+" -e REDIS_DATA_DIR=/srv", "/run.sh")
	require.Equal(t, r.shell("docker exec "+id+" redis-cli get old"), "redis")
}

func TestWorkingDirectoryOfAProject(t *testing.T) {
	parallelDockerTest(t)
	r := &replaced{t: t, dir: t.TempDir()}
	r.shell(`printf 'set old redis\nsave\n' | redis-cli -s ` + difftest.StartRedis(t, "--dir", r.dir))
	for mode, user := range map[string]string{"755": "999", "700": "0"} { // user 999 can't pass the second
		volume := "-v " + r.newVolume() + ":/project"
		r.shell("docker run --rm --name " + newName() + " " + volume + " -w /project ds:local sh -ec " +
			"'mkdir app; mv dump.rdb app/redis.db; touch app/main.go; chmod " + mode + " .'")
		id := r.runImage(volume+" -w /project/app", "--dbfilename redis.db")
		require.Equal(t, r.shell("docker exec "+id+" redis-cli get old"), "redis")
		require.Equal(t, r.shell("docker exec "+id+" stat -c %u /proc/1 main.go"), user+"\n0")
	}
}

func TestTemporaryDataGetsAWarning(t *testing.T) {
	parallelDockerTest(t)
	r := &replaced{t: t, dir: t.TempDir()}
	for _, c := range []struct{ options, command, want string }{
		{"", "", "/data is an anonymous volume"},
		{"--tmpfs /data", "", "/data is a tmpfs"},
		{"", "--dir /tmp", "/tmp is no volume"},
	} {
		id := r.runImage(c.options, c.command)
		status := strings.Join(strings.Fields(r.shell("docker exec "+id+" dsctl status")), " ") // it exits with 0
		if log := r.shell("docker logs " + id + " 2>&1"); !strings.Contains(status, c.want) || !strings.Contains(log, c.want) {
			t.Errorf("%q is missing from the status or the log:\n%s\n%s", c.want, status, log)
		}
	}
}

func TestProcessOneCollectsOrphansAndHidesItsArguments(t *testing.T) {
	parallelDockerTest(t)
	r := &replaced{t: t, dir: t.TempDir()}
	id := r.runImage("--entrypoint redis-server", "--user app on '>tulip' --appendonly yes") // as the command of a pod
	r.shell("docker exec " + id + " sh -c 'for i in $(seq 20); do (true &); done'")
	require.Equal(t, r.shell("docker exec "+id+" redis-cli save"), "OK")
	r.awaitOutput("docker exec "+id+" ps -o stat | grep -c Z || true", "0")
	require.Equal(t, strings.Contains(r.shell("docker exec "+id+" ps"), "tulip"), false)
}
