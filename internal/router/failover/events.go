package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/ops/health"
)

// maxLeaderEvents is the number of leader changes that a router remembers.
const maxLeaderEvents = 10

// leaderHistory holds the leader changes that this router has seen. Unlike the core's events, it outlasts
// a leadership term.
type leaderHistory struct {
	known  bool           // a leader was seen since the start
	last   int            // that leader's number
	events []health.Event // oldest first
}

// record notes that router self has learned of a leader.
func (h *leaderHistory) record(now time.Time, self, leader int) {
	if leader < 0 {
		return
	}
	e := health.Event{At: now.UnixMilli()}
	switch {
	case h.known && h.last != leader:
		e.Kind, e.Text = health.Failover, fmt.Sprintf("Failover: router %d took over from router %d", leader, h.last)
	case leader == self:
		e.Text = fmt.Sprintf("Router %d was elected leader", leader)
	default: // this router has joined or reconnected, and does not know when the election was
	}
	if h.known, h.last = true, leader; e.Text != "" {
		h.events = append(h.events[max(0, len(h.events)+1-maxLeaderEvents):], e)
	}
}

// addLeaderEvents merges the leader changes into a report's events.
func (r *Router) addLeaderEvents(rep *health.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range slices.Backward(r.mu.leaders.events) {
		rep.News = append(rep.News, e)
	}
	slices.SortStableFunc(rep.News, func(a, b health.Event) int { return cmp.Compare(b.At, a.At) })
}
