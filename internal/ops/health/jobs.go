package health

import (
	"fmt"
	"slices"
	"strings"
)

// Jobs counts the pops from the queues of --redeliver. A new leader counts Returned and Dropped from 0.
type Jobs struct {
	InDelivery int64 `json:"in_delivery"` // neither confirmed nor returned yet
	Returned   int64 `json:"returned"`
	Dropped    int64 `json:"dropped"` // not returned, because the key had another type
}

// releasesWithoutRedelivery lists those that report their version, and ignore --redeliver. Their programs
// report it with the suffix -dev.
var releasesWithoutRedelivery = []string{"0.3.0", "0.4.0"}

// AddJobs adds the counts to the report, unless redelivery is off and has done nothing.
func (r *Report) AddJobs(enabled bool, jobs Jobs) {
	if enabled || jobs != (Jobs{}) {
		r.Jobs = &jobs
	}
}

// CheckRedelivery adds a problem for each of r.Routers that would not protect jobs as the leader. A comparison
// of flags misses those if the setting comes from CONFIG SET.
func (r *Report) CheckRedelivery() {
	for _, router := range r.Routers {
		release := strings.TrimSuffix(router.Version, "-dev")
		if r.Jobs != nil && slices.Contains(releasesWithoutRedelivery, release) {
			r.Add(Problem{
				CodeRoutersDiffer, Needy, fmt.Sprintf("Router %d cannot redeliver jobs", router.Number),
				"It runs release " + release + ". While it is the leader, a crash can lose popped jobs. Upgrade it.",
			})
		}
	}
}
