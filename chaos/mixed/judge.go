package main

import (
	"fmt"
	"time"
)

// limit is how long a healthy majority may fail to serve, and how long a probe may hide an outage.
const limit = 5 * time.Second

// service is something that a client asks of the store.
type service int

const (
	answering service = iota // PING: needs a leader, but no server
	reading                  // GET of a key that only servers hold
	writing                  // MSET: needs the log of the routers
	services
)

func (s service) String() string { return [services]string{"PING", "GET", "MSET"}[s] }

// health is what the harness currently does to the store. The judge trusts nothing that the store says of itself.
type health struct {
	impaired [routers + servers]bool // down, without its vote, or the target of a fault
	broken   [routers]bool           // the link between the two other routers
	fullDisk bool
	changes  int // counts every beginning and end of a fault
}

// owes reports whether the store must provide the service.
func (h health) owes(s service) bool {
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

// probe is one way to ask one router how the store is.
type probe struct {
	router int
	name   string
}

const statusProbe = "dsctl status"

var probeNames = []string{"/healthz", "/readyz", "/serving", "/leads", statusProbe}

// judge decides liveness and honesty. It is a pure state machine, and its clock leaves out the time in which
// the machine was starved of CPU.
type judge struct {
	now       time.Duration
	health    health
	changed   time.Duration                    // when the health last changed
	served    [routers][services]time.Duration // when each router last provided each service
	fineSince map[probe]time.Duration          // for probes whose latest answer was "fine"
	worstGap  [services]time.Duration          // the longest that a service was owed and not provided
	violation error                            // the first one
}

func newJudge() *judge { return &judge{fineSince: map[probe]time.Duration{}} }

// advance moves the clock, and judges liveness. Each change of the faults gives the store the full limit
// again: a new fault may hit the leader that was just elected.
func (j *judge) advance(d time.Duration, h health) {
	if j.now += d; h != j.health {
		j.health, j.changed = h, j.now
	}
	for s := range services {
		if !h.owes(s) {
			continue
		}
		gap := j.now - max(j.changed, j.lastServed(s))
		if j.worstGap[s] = max(j.worstGap[s], gap); gap > limit {
			j.fail(fmt.Errorf("LIVENESS: a majority is healthy, and no router has served %v for %v", s, limit))
		}
	}
}

// inOutage reports whether the store owes a service that it has not provided lately.
func (j *judge) inOutage() bool {
	for s := range services {
		if j.health.owes(s) && j.now-j.lastServed(s) > limit/10 {
			return true
		}
	}
	return false
}

func (j *judge) recordServed(router int, s service) { j.served[router][s] = j.now }

func (j *judge) lastServed(s service) (last time.Duration) {
	for _, served := range j.served {
		last = max(last, served[s])
	}
	return last
}

// lastTrue returns when the store last did what a fine answer of the probe claims.
func (j *judge) lastTrue(p probe) time.Duration {
	switch p.name {
	case "/healthz": // it passes while servers are down
		return j.lastServed(answering)
	case "/serving", "/leads": // they speak for one router
		return j.served[p.router][answering]
	}
	return max(j.lastServed(reading), j.lastServed(writing))
}

// recordProbe judges the answer to a question that was asked at the given time.
func (j *judge) recordProbe(p probe, asked time.Duration, fine bool) {
	since, known := j.fineSince[p]
	switch {
	case !fine:
		delete(j.fineSince, p)
	case !known:
		j.fineSince[p] = j.now
	case asked-max(since, j.lastTrue(p)) >= limit:
		j.fail(fmt.Errorf("HONESTY: %s of router %d has passed for %v while nothing was served", p.name, p.router, limit))
	}
}

func (j *judge) fail(err error) {
	if j.violation == nil {
		j.violation = err
	}
}
