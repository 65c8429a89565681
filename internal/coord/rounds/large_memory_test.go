package rounds

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

const testLimit = 64 << 20

// memoryRig is a LargeMemory with its holders and waiters.
type memoryRig struct {
	LargeMemory
	held   []*testClaim // in the order of their grants
	queued []*testClaim
}

type testClaim struct {
	client          step.ConnID
	bytes, reserved int64
}

func newMemoryRig() *memoryRig {
	base := &step.Base{Effects: &step.Effects{}}
	return &memoryRig{LargeMemory: LargeMemory{Limit: testLimit, base: base, budget: step.LargeBudget}}
}

// ask reserves memory as an operation does. It calls onGrant, unless that is nil, if the claim has had to wait.
func (r *memoryRig) ask(client step.ConnID, bytes int64, onGrant func(*testClaim)) *testClaim {
	c := &testClaim{client: client, bytes: bytes}
	if r.Claim(&c.reserved, bytes) {
		r.held = append(r.held, c)
		return c
	}
	r.queued = append(r.queued, c)
	r.Wait(client, &c.reserved, func() int64 { return c.bytes }, func() {
		r.queued = slices.DeleteFunc(r.queued, func(other *testClaim) bool { return other == c })
		r.held = append(r.held, c)
		if onGrant != nil {
			onGrant(c)
		}
	})
	return c
}

func (r *memoryRig) release(c *testClaim) {
	r.held = slices.DeleteFunc(r.held, func(other *testClaim) bool { return other == c })
	r.Return(&c.reserved)
	r.Admit()
}

func TestOneClaimDoesNotWaitForAPipeline(t *testing.T) {
	r := newMemoryRig()
	for range 1000 {
		r.ask(1, testLimit/8, nil)
	}
	single := r.ask(2, testLimit/8, nil)
	releases := 0
	for ; single.reserved == 0; releases++ {
		r.release(r.held[0])
	}
	require.Equal(t, releases, 2)
}

// Slow clients have all heavy memory, and more wait. Modest traffic passes them for as long as they take, and does
// not delay them.
func TestModestClaimsPassWithoutDelayingHeavyOnes(t *testing.T) {
	r := newMemoryRig()
	slow := r.ask(1, testLimit/8*7, nil)
	next := r.ask(2, testLimit/8*7, nil)
	for range 100 * step.ModestShare {
		c := r.ask(3, testLimit/step.ModestShare, nil)
		require.Equal(t, c.reserved, c.bytes)
		r.release(c)
	}
	for range 1000 {
		r.ask(3, testLimit/step.ModestShare, nil)
	}
	require.Equal(t, r.Used, testLimit)
	r.release(slow)
	for releases := 0; next.reserved == 0; releases++ { // the modest ones have had as much as the slow client
		if r.release(r.held[0]); releases > step.ModestShare {
			t.Fatal("the heavy claim still waits")
		}
	}
}

func TestValueAboveTheLimitLeavesTheReserve(t *testing.T) {
	r := newMemoryRig()
	r.ask(1, 100_000, nil)
	for _, bytes := range []int64{2 * testLimit, 100_000} {
		require.Equal(t, r.ask(2, bytes, nil).reserved, bytes)
	}
}

func TestWaiterThatHasGrownLeavesTheModestQueue(t *testing.T) {
	r := newMemoryRig()
	r.ask(1, testLimit/8*7, nil)
	first := r.ask(2, testLimit/step.ModestShare, nil)
	for r.Waiting() == 0 {
		r.ask(2, testLimit/step.ModestShare, nil)
	}
	r.queued[0].bytes *= 2
	behind := r.ask(3, testLimit/step.ModestShare, nil)
	r.release(first)
	require.Equal(t, behind.reserved, behind.bytes)
	require.Equal(t, r.Waiting(), 1)
}

// TestLargeMemoryModel runs random claims, releases and replies. The limit must hold, every waiter must be served,
// and no client may get much more than one that waits in the same class.
func TestLargeMemoryModel(t *testing.T) {
	const clients = 5
	type overtaking struct {
		waiting *testClaim
		by      step.ConnID
	}
	sizes := []int64{40_000, testLimit / step.ModestShare, testLimit / 32, testLimit / 4, 2 * testLimit}
	for seed := range require.Seeds(t, uint64(100)) {
		rng, r := rand.New(rand.NewPCG(seed, 0)), newMemoryRig()
		var replies []int64
		passed := map[overtaking]int64{} // bytes, since the claim has been its client's first in its class
		countGrant := func(granted *testClaim) {
			var seen [clients]bool
			for _, c := range r.queued {
				if seen[c.client] || r.isModest(c.bytes) != r.isModest(granted.bytes) {
					continue
				}
				seen[c.client] = true
				pair := overtaking{c, granted.client}
				if _, again := passed[pair]; !again {
					passed[pair] = 0 // this claim may have queued long before
				} else if passed[pair] += granted.bytes; passed[pair] > c.bytes {
					t.Fatalf("seed %d: a client has had %d bytes while a claim of %d waits", seed, passed[pair], c.bytes)
				}
			}
		}
		for i := 0; i < 2000 || len(r.held)+len(replies) > 0; i++ {
			switch action := rng.IntN(5); {
			case action < 2 && i < 2000:
				r.ask(step.ConnID(rng.IntN(clients)), sizes[rng.IntN(len(sizes))], countGrant)
			case action < 4 && len(r.held) > 0:
				c := r.held[rng.IntN(len(r.held))]
				if action == 3 {
					r.Lend(c.bytes)
					replies = append(replies, c.bytes)
				}
				r.release(c)
			case len(replies) > 0:
				r.freeReply(replies[0])
				replies = replies[1:]
			}
			r.checkLimit(t, seed)
		}
		if r.Used != 0 || r.modestUsed() != 0 || r.Waiting() != 0 || len(r.heavy.last)+len(r.modest.last) != 0 {
			t.Fatalf("seed %d: in the end the state is %+v", seed, r.LargeMemory)
		}
	}
}

func (r *memoryRig) freeReply(bytes int64) {
	if r.isModest(bytes) {
		r.Freed(bytes, bytes)
	} else {
		r.Freed(bytes, 0)
	}
	r.Admit()
}

// checkLimit checks that only one heavy reservation, beside the reserve, may exceed the limit.
func (r *memoryRig) checkLimit(t *testing.T, seed uint64) {
	var heavy, modest, heavyClaims int64
	for _, c := range r.held {
		if r.isModest(c.bytes) {
			modest += c.bytes
		} else {
			heavy += c.bytes
			heavyClaims++
		}
	}
	isAlone := heavyClaims == 1 && modest <= r.Reserve()
	if heavy+modest != r.Used-r.Handed || heavy+max(modest, r.Reserve()) > r.Limit && !isAlone {
		t.Fatalf("seed %d: %d bytes in %d heavy claims, and %d modest ones", seed, heavy, heavyClaims, modest)
	}
}
