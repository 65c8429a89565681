package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/doctest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// user operates docker-compose.yml as a real user would: with the documented commands, in a directory that
// has the files they need, and with settings in .env.
type user struct {
	t       *testing.T
	dir     string
	env     []string
	project string
	clients string // the router's client address
}

// TestDocumentedCommands runs every block that needs containers, in order, on one store. After each, the
// store must converge and still have the key that the first block wrote.
func TestDocumentedCommands(t *testing.T) {
	parallelDockerTest(t)
	ctx := context.Background()
	blocks, err := doctest.Blocks("..")
	require.NoError(t, err)
	u := newUser(t)
	u.paste("deploy/up.sh")
	u.healthy(testbed.Servers + 1)
	for _, b := range blocks {
		if !b.Containers() {
			continue
		}
		if strings.Contains(b.Text, "restore -") {
			require.NoError(t, u.client().FlushAll(ctx).Err())
		}
		u.run(b)
		if err := testbed.WaitConverged(ctx, u.client(), time.Now(), waitTimeout); err != nil {
			u.paste("deploy/compose ps; deploy/compose logs --tail 20 router")
			t.Fatal(err)
		}
		if got, err := u.client().Get(ctx, "greeting").Result(); got != "still here" {
			t.Fatalf("after %s a key is %q, %v", b.Place, got, err)
		}
	}
}

func newUser(t *testing.T) *user {
	ctx := context.Background()
	u := &user{t: t, dir: t.TempDir()}
	require.NoError(t, command(waitTimeout, "cp", "-r", "../deploy", "../docker-compose.yml", u.dir))
	project, err := testbed.NewContainers(ctx, u.dir, runID) // only to allocate ports and clean up
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, project.Destroy(ctx)) })
	u.project, u.clients = project.Project, project.Clients
	clients, ops := port(project.Clients), port(project.Ops)
	require.NoError(t, os.WriteFile(filepath.Join(u.dir, ".env"),
		fmt.Appendf(nil, "COMPOSE_PROJECT_NAME=%s\nDS_PORT=%s\nDS_OPS_PORT=%s\n", u.project, clients, ops), 0o600))

	tools := t.TempDir()
	cli, err := exec.LookPath("redis-cli")
	require.NoError(t, err)
	// A restore waits only briefly for a flush to reach the archive, which can take longer on a busy host.
	require.NoError(t, doctest.Tool(tools, "redis-cli", cli+" -p "+clients+` "$@" || exit
[ "$1" != flushall ] || until deploy/dsctl archive list | grep flush; do sleep 0.5; done`))
	require.NoError(t, doctest.Tool(tools, "make", "")) // the images exist
	require.NoError(t, doctest.Tool(filepath.Join(u.dir, "deploy"), "images.sh", ""))
	u.env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
	return u
}

func port(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

func (u *user) paste(text string) { u.run(doctest.Block{Place: "e2e", Text: text}) }

func (u *user) run(b doctest.Block) {
	u.t.Helper()
	ctx, cancel := testbed.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	out, err := b.Paste(ctx, u.dir, u.env)
	require.NoError(u.t, err)
	u.t.Logf("%s\n%s\n%s", b.Place, b.Text, out)
}

// healthy waits until Docker reports that many containers as healthy.
func (u *user) healthy(containers int) {
	u.t.Helper()
	u.paste(fmt.Sprintf(`until [ "$(docker ps -q --filter label=com.docker.compose.project=%s --filter health=healthy | wc -l)" = %d ]; do sleep 0.5; done`, u.project, containers))
}

// client returns a new client with the router's current password.
func (u *user) client() *redis.Client {
	u.t.Helper()
	settings, err := os.ReadFile(filepath.Join(u.dir, ".env"))
	require.NoError(u.t, err)
	_, password, _ := strings.Cut(string(settings), "DS_REQUIREPASS='")
	password, _, _ = strings.Cut(password, "'")
	if file, err := os.ReadFile(filepath.Join(u.dir, "password")); err == nil {
		password = strings.TrimSpace(string(file))
	}
	c := redis.NewClient(&redis.Options{Addr: u.clients, Password: password})
	u.t.Cleanup(func() { c.Close() })
	return c
}
