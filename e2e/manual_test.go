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
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// typist works with docker-compose.yml as a user does: with the commands of the documents, in a
// folder that has what they need, and settings in .env.
type typist struct {
	t       *testing.T
	dir     string
	env     []string
	project string
	clients string // where the router listens for clients
}

// TestDocumentedCommands runs every block of commands that needs containers, in their order, on one
// store. After each the store has converged, and has a key that the first one wrote.
func TestDocumentedCommands(t *testing.T) {
	story(t)
	ctx := context.Background()
	blocks, err := doctest.Blocks("..")
	must(t, err)
	u := newTypist(t)
	u.paste("deploy/up.sh")
	u.healthy()
	for _, b := range blocks {
		if !b.Containers() {
			continue
		}
		if strings.Contains(b.Text, "restore -") {
			must(t, u.client().FlushAll(ctx).Err())
		}
		u.run(b)
		if err := testbed.Converged(ctx, u.client(), time.Now(), patience); err != nil {
			u.paste("deploy/compose ps; deploy/compose logs --tail 20 router")
			t.Fatal(err)
		}
		if got, err := u.client().Get(ctx, "greeting").Result(); got != "still here" {
			t.Fatalf("after %s a key is %q, %v", b.Place, got, err)
		}
	}
}

func newTypist(t *testing.T) *typist {
	ctx := context.Background()
	u := &typist{t: t, dir: t.TempDir()}
	must(t, command(patience, "cp", "-r", "../deploy", "../docker-compose.yml", u.dir))
	project, err := testbed.NewContainers(ctx, u.dir, "ds-e2e") // for its ports, and to be removed
	must(t, err)
	t.Cleanup(func() { must(t, project.Destroy(ctx)) })
	u.project, u.clients = project.Project, project.Clients
	clients, ops := port(project.Clients), port(project.Ops)
	must(t, os.WriteFile(filepath.Join(u.dir, ".env"),
		fmt.Appendf(nil, "COMPOSE_PROJECT_NAME=%s\nDS_PORT=%s\nDS_OPS_PORT=%s\nDS_HEALTH_INTERVAL=1s\n", u.project, clients, ops), 0o600))

	tools := t.TempDir()
	cli, err := exec.LookPath("redis-cli")
	must(t, err)
	must(t, doctest.Tool(tools, "redis-cli", "exec "+cli+" -p "+clients+` "$@"`))
	must(t, doctest.Tool(tools, "make", "")) // the images are there
	must(t, doctest.Tool(filepath.Join(u.dir, "deploy"), "images.sh", ""))
	// docker-compose 1.29.2 gives up after 60 s, which is short on a host that is busy.
	u.env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"), "COMPOSE_HTTP_TIMEOUT=300")
	return u
}

func port(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

func (u *typist) paste(text string) { u.run(doctest.Block{Place: "e2e", Text: text}) }

func (u *typist) run(b doctest.Block) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	out, err := b.Paste(ctx, u.dir, u.env)
	must(u.t, err)
	u.t.Logf("%s\n%s\n%s", b.Place, b.Text, out)
}

// healthy waits until Docker calls every container healthy.
func (u *typist) healthy() {
	u.t.Helper()
	u.paste(fmt.Sprintf(`until [ "$(docker ps -q --filter label=com.docker.compose.project=%s --filter health=healthy | wc -l)" = %d ]; do sleep 0.5; done`, u.project, testbed.Servers+1))
}

// client is a new one, with the password that the router has now.
func (u *typist) client() *redis.Client {
	u.t.Helper()
	settings, err := os.ReadFile(filepath.Join(u.dir, ".env"))
	must(u.t, err)
	_, password, _ := strings.Cut(string(settings), "DS_REQUIREPASS='")
	password, _, _ = strings.Cut(password, "'")
	if file, err := os.ReadFile(filepath.Join(u.dir, "password")); err == nil {
		password = strings.TrimSpace(string(file))
	}
	c := redis.NewClient(&redis.Options{Addr: u.clients, Password: password})
	u.t.Cleanup(func() { c.Close() })
	return c
}
