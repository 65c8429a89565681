package e2e

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/doctest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/s3test"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const standbyPage = "../docs/standby.md"

// TestStandbyDrill follows the manual's recipes while Sidekiq and a writer keep running. It moves from one container to
// three routers, loses those, forces a promotion, fails back, and returns to the container. Only the forced promotion
// may lose writes and jobs, and only those after the time that the standby's status has shown.
//
//test:full
func TestStandbyDrill(t *testing.T) {
	parallelDockerTest(t)
	needSidekiq(t)
	recipes, err := doctest.ReadRecipes(standbyPage)
	require.NoError(t, err)
	bucket := s3test.Start(t)
	settings := listSiteSettings(t, bucket)
	container := startContainerSite(t, settings)
	container.run("redis-cli mset $(seq 2000)")
	awaitRestorePoint(t, container.client)
	d := &drill{t: t, recipes: recipes, apps: startApplications(t, container.address)}
	routers := startComposeSite(t, append(settings, "DS_STANDBY=true"))
	d.apps.startTraffic()

	d.follow("Move from one container to three routers", container, routers, map[string]func(){
		"Set up a standby": func() { d.follow("Set up a standby", container, routers, nil) },
		"Switch over":      func() { d.switchOver(container, routers) },
	})
	container.restart()
	container.awaitPoint(time.Now())

	d.follow("The primary is lost", routers, container, map[string]func(){
		"stop it":                func() { d.loseSite(routers, bucket) },
		"See what west has":      func() { d.apps.excuseLossSince(container.readPoint()) },
		"Point the applications": func() { d.apps.moveTo(container.address) },
	})
	d.follow("Fail back", routers, container, map[string]func(){
		"Start east":  routers.start,
		"Switch over": func() { d.switchOver(container, routers) },
	})
	d.switchOver(routers, container)
	d.apps.checkNothingElseIsLost()
}

// drill is the operator of two sites.
type drill struct {
	t       *testing.T
	recipes map[string]doctest.Recipe
	apps    *applications
}

func (d *drill) follow(heading string, east, west *site, actions map[string]func()) {
	d.t.Helper()
	ctx, cancel := testbed.WithTimeout(context.Background(), 4*waitTimeout)
	defer cancel()
	reader := doctest.Reader{Sites: map[string]doctest.Shell{"east": east.shell, "west": west.shell}, Actions: actions, Logf: d.t.Logf}
	require.NoError(d.t, reader.Follow(ctx, d.recipes[heading]))
}

func (d *drill) switchOver(from, to *site) {
	d.t.Helper()
	d.follow("Switch over", from, to, map[string]func(){"Point the applications": func() { d.apps.moveTo(to.address) }})
}

// loseSite kills the primary while it has acknowledged writes that the bucket lacks.
func (d *drill) loseSite(primary *site, bucket *s3test.Server) {
	bucket.SetFault(func(w http.ResponseWriter, r *http.Request, backend http.Handler) {
		if r.Method == http.MethodPut {
			s3test.Outage(w, r, backend)
		}
		backend.ServeHTTP(w, r)
	})
	defer bucket.SetFault(nil)
	d.apps.awaitProgress()
	primary.kill()
}
