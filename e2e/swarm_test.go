package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// multiHostSettings matches the parts of deploy/swarm.yml that need several machines: placement constraints
// and published ports.
var multiHostSettings = regexp.MustCompile(`, placement: \{constraints: \[[^\]]* [0-2]"\]\}|\n  ports: .*`)

// A stack from deploy/swarm.yml serves on a single-node Swarm, and a node label adds a server. The test is
// not parallel, because joining or leaving a Swarm may disconnect other containers.
func TestSwarm(t *testing.T) {
	needDocker(t)
	docker := func(args ...string) error { return command(waitTimeout, "docker", args...) }
	// fails if the engine is already in a Swarm
	if docker("swarm", "init", "--advertise-addr", "127.0.0.1") == nil {
		t.Cleanup(func() { must(t, docker("swarm", "leave", "--force")) })
	}
	text, err := os.ReadFile("../deploy/swarm.yml")
	must(t, err)
	name, port := fmt.Sprint("ds-e2e-", os.Getpid()), testbed.FreePort()
	stack := strings.NewReplacer("ds-key", name, "labels.ds ", "labels."+name+" ").Replace(multiHostSettings.ReplaceAllString(string(text), ""))
	stack = strings.Replace(stack, `["router-1:/data"]`, fmt.Sprintf("[\"router-1:/data\"]\n    ports: [{target: 6379, published: %d, mode: host}]", port.Port()), 1)
	dir := t.TempDir()
	file, key := filepath.Join(dir, "stack.yml"), filepath.Join(dir, "key")
	must(t, os.WriteFile(file, []byte(stack), 0o600))
	must(t, os.WriteFile(key, []byte(strings.Repeat("secret", 5)+"\nrequirepass word\n"), 0o600))
	must(t, docker("secret", "create", name, key))
	t.Cleanup(func() {
		must(t, docker("stack", "rm", name))
		ctx := context.Background()
		must(t, testbed.Until(ctx, waitTimeout, "all of the stack is removed", func(context.Context) (bool, string) {
			err := command(waitTimeout, "sh", "-c", "docker secret rm "+name+" 2>/dev/null; volumes=$(docker volume ls -q -f name="+name+"_); [ -z \"$volumes\" ] || docker volume rm $volumes")
			return err == nil, fmt.Sprint(err)
		}))
	})
	must(t, docker("stack", "deploy", "--resolve-image", "never", "-c", file, name))

	client := redis.NewClient(&redis.Options{Addr: port.String(), Password: "word"})
	t.Cleanup(func() { client.Close() })
	must(t, testbed.WaitInSync(context.Background(), client, testbed.Servers, waitTimeout))
	must(t, client.Set(context.Background(), "key", "value", 0).Err())
	refusesWithoutPassword(t, port.String())

	label := func(change string) {
		must(t, command(waitTimeout, "sh", "-c", "docker node update "+change+" $(docker info -f '{{.Swarm.NodeID}}')"))
	}
	label("--label-add " + name + "=3")
	defer label("--label-rm " + name)
	must(t, testbed.WaitInSync(context.Background(), client, testbed.Servers+1, waitTimeout))
	if plan, err := testbed.Resize(context.Background(), client, "4 PLAN"); err != nil || plan.Left != 512 || plan.Waits != "" {
		t.Errorf("unexpected plan for a fourth server: %+v, %v", plan, err)
	}
}
