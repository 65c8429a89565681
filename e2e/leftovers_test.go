package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// engineDelay lets Docker finish the requests of killed clients. It does not list an object that it is still creating.
const engineDelay = 3 * time.Second //lint:duration Docker has no event for this

// objectKind has the Docker commands for one kind of object.
type objectKind struct {
	list, remove string
	format       string // of a listed object; its first word identifies the object
}

// In both lists, an object comes before those that it uses.
var (
	swarmKinds = []objectKind{
		{"service ls", "service rm", "{{.ID}} {{.Name}}"},
		{"secret ls", "secret rm", "{{.ID}} {{.Name}}"},
	}
	engineKinds = []objectKind{
		{"container ls --all", "container rm --force --volumes", "{{.ID}} {{.Names}} {{json .Labels}}"},
		{"network ls", "network rm", "{{.ID}} {{.Name}} {{json .Labels}}"},
		{"volume ls", "volume rm", "{{.Name}}"},
		{"image ls", "image rm", "{{.Repository}}:{{.Tag}}"}, // another run's image may have the same ID
	}
)

// findObjects returns the IDs of the objects whose name or labels contain owner.
func (k objectKind) findObjects(owner string) (ids []string, err error) {
	table, err := queryDocker(append(strings.Fields(k.list), "--format", k.format)...)
	for row := range strings.Lines(table) {
		if strings.Contains(row, owner) {
			ids = append(ids, strings.Fields(row)[0])
		}
	}
	return ids, err
}

// removeObjects removes the Docker objects whose name or labels contain owner, which is a run's ID or a result of
// newName. It repeats until it finds none, because Swarm stops the tasks of a removed service asynchronously.
func removeObjects(owner string) error {
	isManager, err := isSwarmManager()
	if err != nil {
		return err
	}
	kinds := engineKinds
	if isManager {
		kinds = slices.Concat(swarmKinds, engineKinds)
	}
	return testbed.Retry(context.Background(), waitTimeout, "Docker has nothing of "+owner, func(context.Context) (left error) {
		for _, kind := range kinds {
			ids, err := kind.findObjects(owner)
			if len(ids) > 0 {
				err = docker(append(strings.Fields(kind.remove), ids...)...)
				left = errors.Join(left, fmt.Errorf("docker %s has %v", kind.list, ids))
			}
			left = errors.Join(left, err)
		}
		return left
	})
}

func isSwarmManager() (bool, error) {
	answer, err := queryDocker("info", "--format", "{{.Swarm.ControlAvailable}}")
	return answer == "true", err
}

// A Swarm and its bridge network can't carry the run's ID. A file with one of these names in the run's temporary
// directory tells the supervisor that the run has created it.
const swarmMarker, swarmBridge = "swarm", "docker_gwbridge"

func findSwarmBridge() (id string, err error) {
	return queryDocker("network", "ls", "--quiet", "--filter", "name=^"+swarmBridge+"$")
}

// joinSwarm creates a Swarm, unless the engine is in one.
func joinSwarm(t *testing.T) {
	state, err := queryDocker("info", "--format", "{{.Swarm.LocalNodeState}}")
	require.NoError(t, err)
	if state != "inactive" {
		return
	}
	bridge, err := findSwarmBridge()
	require.NoError(t, err)
	if bridge == "" {
		require.NoError(t, os.WriteFile(filepath.Join(os.TempDir(), swarmBridge), nil, 0o600))
	}
	require.NoError(t, os.WriteFile(filepath.Join(os.TempDir(), swarmMarker), nil, 0o600))
	require.NoError(t, docker("swarm", "init", "--advertise-addr", "127.0.0.1"))
}

// restoreSwarm undoes joinSwarm. In a Swarm that existed before the run, it removes only the run's node label.
func restoreSwarm(id, dir string) error {
	hasCreated := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	if !hasCreated(swarmMarker) {
		return removeNodeLabel(id)
	}
	err := docker("swarm", "leave", "--force")
	if err != nil || !hasCreated(swarmBridge) {
		return err
	}
	return testbed.Retry(context.Background(), waitTimeout, "the Swarm's bridge is removed", func(context.Context) error {
		bridge, err := findSwarmBridge()
		if bridge == "" {
			return err
		}
		return docker("network", "rm", bridge)
	})
}

// removeNodeLabel removes a label from the engine's Swarm node, if it has that label.
func removeNodeLabel(label string) error {
	isManager, err := isSwarmManager()
	if !isManager {
		return err
	}
	node, err := queryDocker("node", "inspect", "self", "--format", "{{.ID}} {{.Spec.Labels}}")
	if !strings.Contains(node, label) {
		return err
	}
	return docker("node", "update", "--label-rm", label, strings.Fields(node)[0])
}
