package main

import (
	"fmt"
	"time"
)

// livenessLimit is how long a healthy majority may fail to serve, and how long a probe may hide an outage.
const livenessLimit = 5 * time.Second

// service is a class of client request.
type service int

const (
	pinging service = iota // PING: needs a leader, but no server
	reading                // GET of a key that only servers hold
	writing                // MSET: needs the log of the routers
	services
)

func (s service) String() string { return [services]string{"PING", "GET", "MSET"}[s] }

// health describes the active faults. The checker relies on it, and never on the store's own reports.
type health struct {
	impaired [routers + servers]bool // down, without its vote, or the target of a fault
	broken   [routers]bool           // the link between the two other routers
	fullDisk bool
	changes  int // incremented when a fault begins or ends
}

// mustProvide reports whether the store must provide the service.
func (h health) mustProvide(s service) bool {
	majority := false
	for third := range routers {
		majority = majority || !h.broken[third] && !h.impaired[(third+1)%routers] && !h.impaired[(third+2)%routers]
	}
	impairedServers := 0
	for _, impaired := range h.impaired[routers:] {
		if impaired {
			impairedServers++
		}
	}
	switch s {
	case reading:
		return majority && impairedServers <= 1
	case writing: // the leader respects the smallest disk
		return majority && impairedServers <= 1 && !h.fullDisk
	}
	return majority
}

// probe is one health check of one router.
type probe struct {
	router int
	name   string
}

const statusProbe = "dsctl status"

var probeNames = []string{"/healthz", "/readyz", "/serving", "/leads", statusProbe}

// checker checks liveness and the accuracy of the probes. It is a pure state machine. Its clock excludes
// time in which the machine was starved of CPU.
type checker struct {
	now          time.Duration
	health       health
	changed      time.Duration                    // when the health last changed
	served       [routers][services]time.Duration // when each router last provided each service
	passingSince map[probe]time.Duration          // for probes whose latest result was healthy
	worstGap     [services]time.Duration          // longest outage of each required service
	violation    error                            // the first one
}

func newChecker() *checker { return &checker{passingSince: map[probe]time.Duration{}} }

// advance moves the clock and checks liveness. Each change of the faults restarts the limit, because a new
// fault may hit the newly elected leader.
func (j *checker) advance(d time.Duration, h health) {
	if j.now += d; h != j.health {
		j.health, j.changed = h, j.now
	}
	for s := range services {
		if !h.mustProvide(s) {
			continue
		}
		gap := j.now - max(j.changed, j.lastServed(s))
		if j.worstGap[s] = max(j.worstGap[s], gap); gap > livenessLimit {
			j.fail(fmt.Errorf("LIVENESS: a majority is healthy, and no router has served %v for %v", s, livenessLimit))
		}
	}
}

// inOutage reports whether a required service has not been provided recently.
func (j *checker) inOutage() bool {
	for s := range services {
		if j.health.mustProvide(s) && j.now-j.lastServed(s) > livenessLimit/10 {
			return true
		}
	}
	return false
}

func (j *checker) recordServed(router int, s service) { j.served[router][s] = j.now }

func (j *checker) lastServed(s service) (last time.Duration) {
	for _, served := range j.served {
		last = max(last, served[s])
	}
	return last
}

// lastTrue returns when the store last provided the service that a passing probe implies.
func (j *checker) lastTrue(p probe) time.Duration {
	switch p.name {
	case "/healthz": // it passes while servers are down
		return j.lastServed(pinging)
	case "/serving", "/leads": // these describe one router
		return j.served[p.router][pinging]
	}
	return max(j.lastServed(reading), j.lastServed(writing))
}

// recordProbe checks the result of a probe that was sent at the given time.
func (j *checker) recordProbe(p probe, asked time.Duration, fine bool) {
	since, known := j.passingSince[p]
	switch {
	case !fine:
		delete(j.passingSince, p)
	case !known:
		j.passingSince[p] = j.now
	case asked-max(since, j.lastTrue(p)) >= livenessLimit:
		j.fail(fmt.Errorf("PROBE: %s of router %d has passed for %v while nothing was served", p.name, p.router, livenessLimit))
	}
}

func (j *checker) fail(err error) {
	if j.violation == nil {
		j.violation = err
	}
}
