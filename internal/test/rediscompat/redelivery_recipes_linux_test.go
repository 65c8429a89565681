package rediscompat

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// jobRecipes is what docs/collections.md tells the users of Sidekiq, Celery and RQ.
type jobRecipes struct {
	flags []string // of the routers
	env   []string // of the programs in testdata/redelivery
}

func readJobRecipes(t *testing.T) (r jobRecipes) {
	manual := string(require.ReadFile(t, "../../../docs/collections.md"))
	lists := map[any][]string{}
	for _, queues := range []string{"queue:*", "celery*", "rq:queue:*"} {
		command := jobWorkload{queues: queues}.findRecipe(t, manual)
		for i := 2; i < len(command); i += 2 { // the pairs behind CONFIG SET
			lists[command[i]] = append(lists[command[i]], command[i+1].(string))
		}
	}
	for setting, patterns := range lists {
		r.flags = append(r.flags, fmt.Sprint("--", setting), strings.Join(patterns, ","))
	}
	find := func(heading, pattern string) string {
		_, section, _ := strings.Cut(manual, "\n### "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n### ")
		match := regexp.MustCompile(pattern).FindStringSubmatch(strings.ReplaceAll(section, "\n   ", "\n"))
		if match == nil {
			t.Fatalf("the section %q of the manual lacks %q", heading, pattern)
		}
		return match[1]
	}
	r.env = []string{
		"SIDEKIQ_RECIPE=" + find("Sidekiq and Resque", "(?s)```ruby\n(.*?)```"),
		"CELERY_RECIPE=" + find("Celery", "(?s)```python\n(.*?)```"),
		"CELERY_SENTINEL_RECIPE=" + string(tlsLine.ReplaceAll(readExample(t, "docs/examples/celery.py"), nil)),
		"RQ_COMMAND=" + find("RQ", `(?m)^rq (worker .*)$`),
		"RQ_RETRIES=" + find("RQ", `retry=Retry\((\d+)\)`),
	}
	return r
}

const (
	balancerName  = "balancer"
	balancerEntry = clientsAddress + " " + balancerName + "\n" // the last line of the hosts file
	longestOutage = 15                                         // seconds
)

// workerAddresses has the variable that gives the libraries the store's address, by layout.
var workerAddresses = map[string]string{
	"haproxy":  "ADDRESS=" + balancerName + ":6379",
	"sentinel": "SENTINELS=router-0:26379,router-1:26379,router-2:26379",
}

// outageRun is a store whose workers have their own host.
type outageRun struct {
	jobRun
	site *site
}

// outage is a fault of the workers' network.
type outage struct {
	inject  func(r *outageRun, t *testing.T, length time.Duration)
	seconds int
}

// TestRecipesThroughOutages runs Sidekiq, Celery and RQ with the settings, the code and the command line that it reads
// from the manual. Their network fails, while the producers go on. No job may be lost, and the workers must resume.
// The short form has the two outages in which the defaults of Sidekiq and RQ lose jobs. The long form has each kind
// with each length from 1 to 15 s:
//
//	TEST_FULL=1 deploy/test.sh outages
func TestRecipesThroughOutages(t *testing.T) {
	t.Parallel()
	needPackages(t, []string{"ruby-sidekiq", "python3-celery", "python3-rq"})
	if !require.IsFullRun() {
		runOutages(t, "haproxy", []outage{{(*outageRun).removeName, 1}, {(*outageRun).cutWaiting, 5}})
		return
	}
	for name, inject := range map[string]func(*outageRun, *testing.T, time.Duration){
		"haproxy/waiting":  (*outageRun).cutWaiting,
		"haproxy/busy":     (*outageRun).cut,
		"haproxy/no-name":  (*outageRun).removeName,
		"sentinel/waiting": (*outageRun).cutWaiting,
		"sentinel/busy":    (*outageRun).cut,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var outages []outage
			for n := range longestOutage {
				outages = append(outages, outage{inject, n + 1})
			}
			layout, _, _ := strings.Cut(name, "/")
			runOutages(t, layout, outages)
		})
	}
}

func runOutages(t *testing.T, layout string, outages []outage) {
	recipes := readJobRecipes(t)
	s := startBalancedSite(t, false, append(recipes.flags, "--sentinel=:26379")...)
	r := &outageRun{jobRun{jobStore: &jobStore{db: s.admin[0]}}, s}
	r.addName(t)
	const batch = 6 // more than a worker fetches, but soon done
	r.fleet = startFleet(t, fleetHosts{s.clients, s.addHost(t, cutHost)}, batch,
		append(recipes.env, workerAddresses[layout], "JOB_SECONDS=0.1", "CELERY_POOL=prefork")...)
	r.fleet.awaitBusy(t)
	for _, o := range outages {
		o.inject(r, t, time.Duration(o.seconds)*time.Second) //lint:duration the length of a fault
		ended := time.Now()
		r.fleet.awaitBusy(t)
		t.Logf("all workers ran jobs %.1f s after an outage of %d s", time.Since(ended).Seconds(), o.seconds)
	}
	r.fleet.stopProducers()
	r.drain(t)
	t.Logf("the leader has returned %s jobs", r.db.InfoMap(t.Context(), "everything").Item("Stats", "jobs_returned"))
}

// cut drops all packets of the workers' host. The producers run meanwhile.
func (r *outageRun) cut(t *testing.T, length time.Duration) {
	r.site.unplug(t, cutHost)
	r.fleet.paused.Store(false)
	load.Sleep(t.Context(), length)
	r.site.plug(t, cutHost)
}

// cutWaiting cuts idle workers off, so that the store sends them jobs that do not arrive. Sidekiq's threads are in the
// middle of their pops of 2 s, so a default timeout would expire before TCP sends those jobs for the last time.
func (r *outageRun) cutWaiting(t *testing.T, length time.Duration) {
	const popAge = 1100 * time.Millisecond //lint:duration a slower run only checks less
	r.fleet.paused.Store(true)
	r.awaitEmptyQueues(t)
	r.fleet.enqueueBatch["sidekiq"]() // each thread then begins a new pop
	r.awaitEmptyQueues(t)
	load.Sleep(t.Context(), popAge)
	r.cut(t, length)
}

// removeName makes new connections to HAProxy fail, as an outage of DNS does. Open connections still work.
func (r *outageRun) removeName(t *testing.T, length time.Duration) {
	file := r.site.hostsFile
	require.NoError(t, os.Truncate(file, int64(len(require.ReadFile(t, file))-len(balancerEntry))))
	load.Sleep(t.Context(), length)
	r.addName(t)
}

// addName changes the hosts file in place, because the hosts have mounted it.
func (r *outageRun) addName(t *testing.T) {
	file, err := os.OpenFile(r.site.hostsFile, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	defer file.Close()
	require.Success(t)(file.WriteString(balancerEntry))
}
