package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A queue survives a failover, and is drained, filled again and deleted, in containers of 512 MiB.
// DS_LIST_JOBS=10000000 makes it four times as large as each of them. The test needs an idle machine, and
// root to read the volumes.
//
//test:full
func TestListLargerThanMemory(t *testing.T) {
	needDocker(t)
	jobs, err := strconv.Atoi(os.Getenv("DS_LIST_JOBS"))
	if err != nil {
		t.Skip("skipped: DS_LIST_JOBS is not set")
	}
	ctx := context.Background()
	c, err := testbed.NewContainers(ctx, "..", runID, "e2e/testdata/small-memory.yml")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Destroy(ctx)) })
	c.AddRouters()
	c.Set("DS_ROUTER_MEMORY=512m")
	require.NoError(t, c.Up(ctx))
	s := largeList{awaitInSync(t, c)}

	s.push(jobs)
	s.dropPageCache()
	s.expectQuick("OK", "RENAME", "queue", "renamed")
	s.expectQuick("OK", "RENAME", "renamed", "queue")
	s.expectNoneDied() // the restart would hide it
	s.killLeader()
	s.expectQuick(int64(jobs+1), "RPUSH", "queue", jobBody(jobs))
	s.drain(jobs + 1)

	s.push(jobs)
	s.dropPageCache()
	before, began := s.diskUsage(), time.Now()
	s.expectQuick(int64(1), "DEL", "queue")
	require.NoError(t, testbed.Until(ctx, time.Minute, "the volumes have a quarter of the size of the jobs' replicas", func(context.Context) (bool, string) {
		used := s.diskUsage()
		return used < jobs*len(jobBody(0))*testbed.Replicas/4, fmt.Sprint(used, " of ", before, " bytes")
	}))
	t.Logf("the volumes shrink from %d to %d MiB in %v", before>>20, s.diskUsage()>>20, time.Since(began))
	s.expectNoneDied()
}

// largeList is a store with three routers, whose key "queue" is a list of numbered jobs.
type largeList struct{ *store }

const jobBatch = 2000

func jobBody(n int) string { return fmt.Sprintf("%0200d", n) }

func (s largeList) push(count int) {
	began := time.Now()
	for first := 0; first < count; first += jobBatch {
		var jobs []any
		for n := first; n < min(first+jobBatch, count); n++ {
			jobs = append(jobs, jobBody(n))
		}
		require.NoError(s.t, s.client.RPush(s.ctx, "queue", jobs...).Err())
	}
	s.t.Logf("pushing takes %v", time.Since(began))
}

// drain pops all jobs, and checks their number and order.
func (s largeList) drain(jobs int) {
	began := time.Now()
	for n := 0; n < jobs; {
		popped, err := s.client.LPopCount(s.ctx, "queue", jobBatch).Result()
		require.NoError(s.t, err)
		for _, job := range popped {
			if job != jobBody(n) {
				s.t.Fatalf("job %d is %s", n, job)
			}
			n++
		}
	}
	if err := s.client.LPop(s.ctx, "queue").Err(); err != redis.Nil {
		s.t.Fatalf("LPOP of the drained queue: %v", err)
	}
	s.t.Logf("draining takes %v", time.Since(began))
}

func (s largeList) expectQuick(want any, command ...any) {
	began := time.Now()
	if got, err := s.client.Do(s.ctx, command...).Result(); got != want {
		s.t.Fatalf("%s returns %v, %v", command[0], got, err)
	}
	took := time.Since(began)
	if s.t.Logf("%s takes %v", command[0], took); took > maxStall {
		s.t.Errorf("%s takes more than %v", command[0], maxStall)
	}
}

// killLeader returns when another router serves, and the killed one has been started again.
func (s largeList) killLeader() {
	routers, err := testbed.QueryRouters(s.ctx, s.client)
	require.NoError(s.t, err)
	number := slices.IndexFunc(routers, func(r client.Router) bool { return r.State == client.Leads })
	leader := []string{"router", "router-1", "router-2"}[number]
	require.NoError(s.t, s.Kill(s.ctx, leader))
	require.NoError(s.t, s.client.Close())
	s.client = load.Client(s.Clients, 0)
	require.NoError(s.t, testbed.WaitInSync(s.ctx, s.client, testbed.Servers, waitTimeout))
	require.NoError(s.t, s.Start(s.ctx, leader))
}

// volumes returns the directories of the servers' volumes on this machine.
func (s largeList) volumes() []string {
	args := []string{"volume", "inspect", "--format", "{{.Mountpoint}}"}
	for n := range testbed.Servers {
		args = append(args, fmt.Sprint(s.Project, "_server-", n))
	}
	out, err := exec.Command("docker", args...).Output()
	require.NoError(s.t, err)
	return strings.Fields(string(out))
}

// dropPageCache evicts only the files of the volumes.
func (s largeList) dropPageCache() {
	for _, dir := range s.volumes() {
		const evict = `for file; do dd if="$file" iflag=nocache count=0 || [ ! -e "$file" ] || exit 1; done`
		require.NoError(s.t, command(time.Minute, "find", dir, "-ignore_readdir_race", "-type", "f", "-exec", "sh", "-c", evict, "sh", "{}", "+"))
	}
}

func (s largeList) diskUsage() (sum int) {
	for _, dir := range s.volumes() {
		used, err := testbed.DiskUsage(dir)
		require.NoError(s.t, err)
		sum += used
	}
	return sum
}
