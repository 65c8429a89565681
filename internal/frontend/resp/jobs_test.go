package resp

import (
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/receipt"
)

// The core replies to a pipeline of pops in every order. Each job reaches the tracker once, when its reply is
// in the output, wherever it is among the jobs that still wait for an earlier reply.
func TestJobsAreTakenWithTheirReplies(t *testing.T) {
	const pops, orders = 4, 4 * 3 * 2
	for order := range orders {
		r := newRig(nil)
		r.call("rpush", "q", "job", "job", "job", "job")
		r.hold = true
		r.feed([]byte(strings.Repeat("lpop q\r\n", pops)))
		var ids, taken []uint64
		for i := range pops {
			ids = append(ids, uint64(1+i))
			r.held[i].r.Delivery = ids[i]
		}
		var tracker receipt.Tracker
		for digits := order; len(r.held) > 0; {
			next := digits % len(r.held)
			digits /= len(r.held)
			r.s.Complete(&r.held[next].r, r.held[next].body)
			r.held = slices.Delete(r.held, next, next+1)
			r.collect()
			r.s.TakeJobs(&tracker, 0)
			tracker.OnPop(receipt.CommandPop, 0, func(id uint64, _ receipt.Verdict) { taken = append(taken, id) })
			slices.Sort(taken)
			if want := ids[:strings.Count(string(r.out), "job")]; !slices.Equal(taken, want) {
				t.Fatalf("order %d: the tracker has got the jobs %v, want %v", order, taken, want)
			}
		}
		if len(taken) != pops {
			t.Fatalf("order %d: the tracker has got %d jobs", order, len(taken))
		}
	}
}
