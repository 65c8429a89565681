package raftcore

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// followerLags are the ways in which a follower misses a burst of steps.
var followerLags = []struct{ begin, end func(w *world, n int) }{
	{func(w *world, n int) { w.slowData[n] = true }, (*world).releaseData},
	{func(w *world, n int) { w.paused[n] = true }, func(w *world, n int) { w.paused[n] = false }},
	{func(w *world, n int) { w.isolate(n, true) }, func(w *world, n int) { w.isolate(n, false) }},
	{(*world).kill, func(w *world, n int) { w.start(n) }},
	{func(w *world, n int) { w.hung[n] = true }, (*world).resumeDisk},
}

func (w *world) resumeDisk(n int) {
	w.hung[n] = false
	if w.writes[n] != nil {
		w.finishWrite(n)
	}
}

// A follower lags by up to more steps than the leader's window of appends and its log hold. The other two members
// commit each step meanwhile, and then the follower catches up.
func TestLaggingFollowerCatchesUp(t *testing.T) {
	const windowSteps = windowBytes / MaxChunkBytes
	snapshots := 0
	for seed := range require.Seeds(t, uint64(20)) {
		w, random := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		w.cfg.LogBytes, w.cfg.CacheBytes = 1<<(12+random.IntN(9)), 1<<random.IntN(20)
		w.start(0, 1, 2)
		lead := w.leader()
		w.sent = 0
		var want []string
		countStep := draw.AfterBursts(random, windowSteps, func() { w.advance(1) })
		for _, kind := range random.Perm(len(followerLags)) {
			follower := (lead + 1 + random.IntN(Members-1)) % Members
			followerLags[kind].begin(w, follower)
			for range draw.Burst(random, windowSteps) {
				step := fmt.Sprint(len(want), strings.Repeat("x", random.IntN(200)))
				if random.IntN(100) == 0 {
					step += strings.Repeat("x", MaxChunkBytes)
				}
				isCommitted := w.write(lead, step)
				if !isCommitted {
					t.Fatalf("seed %d, lag %d: step %d is not committed: %s", seed, kind, len(want), w.state())
				}
				want = append(want, step)
				countStep()
			}
			followerLags[kind].end(w, follower)
			w.advance(snapshotAckTicks + resendTicks) // the leader may wait for both before it sends again
			for n, v := range w.disks {
				if !slices.Equal(v.rows, want) {
					t.Fatalf("seed %d, lag %d: member %d differs, with %d of %d rows", seed, kind, n, len(v.rows), len(want))
				}
			}
		}
		snapshots += w.sent
	}
	if require.IsFullScale(t) && snapshots == 0 {
		t.Error("no follower has lagged beyond the log")
	}
}
