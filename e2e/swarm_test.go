package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/doctest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// multiHostSettings matches the parts of deploy/swarm.yml that need several machines: placement constraints
// and published ports.
var multiHostSettings = regexp.MustCompile(`, placement: \{constraints: \[[^\]]* [0-2]"\]\}|\n  ports: .*`)

// A stack from deploy/swarm.yml serves on a single-node Swarm, and a node label adds a server.
//
//test:full
func TestSwarm(t *testing.T) {
	needDocker(t)
	// Joining or leaving a Swarm may disconnect other containers, so the engine joins before the parallel tests
	// start, and leaves after all have ended.
	joinSwarm(t)
	t.Parallel()
	text, err := os.ReadFile("../deploy/swarm.yml")
	require.NoError(t, err)
	name, port := newName(), testbed.FreePort()
	stack := strings.NewReplacer("ds-key", name, "labels.ds ", "labels."+runID+" ").Replace(multiHostSettings.ReplaceAllString(string(text), ""))
	stack = strings.Replace(stack, `["router-1:/data"]`, fmt.Sprintf("[\"router-1:/data\"]\n    ports: [{target: 6379, published: %d, mode: host}]", port.Port()), 1)
	dir := t.TempDir()
	file, key := filepath.Join(dir, "stack.yml"), filepath.Join(dir, "key")
	require.NoError(t, os.WriteFile(file, []byte(stack), 0o600))
	require.NoError(t, os.WriteFile(key, []byte(strings.Repeat("secret", 5)+"\nrequirepass word\n"), 0o600))
	require.NoError(t, docker("secret", "create", name, key))
	t.Cleanup(func() { require.NoError(t, removeObjects(name)) })
	require.NoError(t, docker("stack", "deploy", "--resolve-image", "never", "-c", file, name))

	client := redis.NewClient(&redis.Options{Addr: port.String(), Password: "word"})
	t.Cleanup(func() { client.Close() })
	require.NoError(t, testbed.WaitInSync(context.Background(), client, testbed.Servers, waitTimeout))
	require.NoError(t, client.Set(context.Background(), "key", "value", 0).Err())
	refusesWithoutPassword(t, port.String())

	if os.Getenv("DS_SWARM_UPDATE") != "" { // it takes two minutes
		updateStack(t, client, name, file)
	}

	node, err := queryDocker("info", "--format", "{{.Swarm.NodeID}}")
	require.NoError(t, err)
	require.NoError(t, docker("node", "update", "--label-add", runID+"=3", node))
	defer func() { require.NoError(t, removeNodeLabel(runID)) }()
	require.NoError(t, testbed.WaitInSync(context.Background(), client, testbed.Servers+1, waitTimeout))
	if plan, err := testbed.Resize(context.Background(), client, "4 PLAN"); err != nil || plan.Left != 512 || plan.Waits != "" {
		t.Errorf("unexpected plan for a fourth server: %+v, %v", plan, err)
	}
}

// updateStack raises the memory limits with swarm-update.sh while router 1, whose port is published, leads.
func updateStack(t *testing.T, client *redis.Client, stack, file string) {
	// This dsctl runs in a container of router 1 or, while that is replaced, of router 0.
	bin := t.TempDir()
	require.NoError(t, doctest.Tool(bin, "dsctl", fmt.Sprintf(
		`exec docker exec "$({ docker ps -q -f name=%s_router-1; docker ps -q -f name=%[1]s_router-0; } | head -1)" /dsctl "$@"`, stack)))
	require.NoError(t, command(waitTimeout, filepath.Join(bin, "dsctl"), "--timeout", "1m", "routers", "lead", "1"))
	require.NoError(t, command(10*time.Minute, "env", "PATH="+bin+":"+os.Getenv("PATH"), "DS_ROUTER_MEMORY=2g", "DS_SERVER_MEMORY=2g",
		"../deploy/swarm-update.sh", stack, file, "--resolve-image", "never"))

	out, err := exec.Command("sh", "-c", `docker inspect -f '{{.State.StartedAt}} {{index .Config.Labels "com.docker.swarm.service.name"}} {{.HostConfig.Memory}}' \
		$(docker ps -q -f name=`+stack+`_) | sort | cut -d ' ' -f 2-`).Output()
	require.NoError(t, err)
	var want string
	for _, service := range []string{"server-0", "server-1", "server-2", "router-0", "router-2", "router-1"} {
		want += fmt.Sprintf("%s_%s %d\n", stack, service, 2<<30)
	}
	if string(out) != want {
		t.Errorf("the containers and their limits, the oldest first:\n%swant:\n%s", out, want)
	}
	require.NoError(t, testbed.WaitInSync(t.Context(), client, testbed.Servers, waitTimeout))
	require.NoError(t, client.Get(t.Context(), "key").Err())
}
