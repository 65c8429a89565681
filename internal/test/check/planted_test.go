package check

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/require"
)

const seeds = 20

// TestSoundStorePasses checks for false positives. The other tests check that planted bugs are found.
func TestSoundStorePasses(t *testing.T) {
	for seed := range require.Seeds(t, uint64(seeds)) {
		ops, final, _ := newToy(planted{}).run(seed)
		if found := Run(ops, final, Options{Replicas: 2}); len(found) != 0 {
			t.Fatalf("seed %d: findings on a correct store: %v", seed, found)
		}
	}
}

func TestEarlyCorrectionOff(t *testing.T) {
	for seed := range require.Seeds(t, uint64(seeds)) {
		ops, final, _ := newToy(planted{earlyOff: true, lateOff: true}).run(seed)
		found := Run(ops, final, Options{Replicas: 2})
		requireFinding(t, seed, found, NoLoss, "older than the acknowledged")
		requireFinding(t, seed, found, Conv, "still has a pending hint")
	}
}

func TestBufferDropped(t *testing.T) {
	for seed := range require.Seeds(t, uint64(seeds)) {
		ops, final, _ := newToy(planted{bufferDropped: true}).run(seed)
		found := Run(ops, final, Options{Replicas: 2})
		requireFinding(t, seed, found, NoLoss, "holds nothing")
		requireFinding(t, seed, found, Fresh, "is not a linearizable register")
	}
}

// In TestBufferDroppedAtTheEnd, no later write hides the loss.
func TestBufferDroppedAtTheEnd(t *testing.T) {
	toy := newToy(planted{bufferDropped: true})
	toy.up = [3]bool{}
	op := toy.record(history.Write, "key-1", "v")
	toy.restartRouter()
	for s := range 3 {
		toy.start(s)
	}
	found := Run(ops(op), toy.final([]string{"key-1"}), Options{Replicas: 2})
	requireFinding(t, 0, found, NoLoss, "holds nothing")
	if Keys(found, Conv) != 0 {
		t.Fatalf("two copies that agree on nothing are reported as different: %v", found)
	}
}

func TestLateCorrectionOff(t *testing.T) {
	for seed := range require.Seeds(t, uint64(seeds)) {
		ops, final, lost := newToy(planted{lateOff: true}).run(seed)
		found := Run(ops, final, Options{Replicas: 2})
		requireFinding(t, seed, found, NoLoss, "holds nothing")
		requireFinding(t, seed, found, Conv, "holds nothing")
		for _, f := range found {
			if f.Key != lost {
				t.Fatalf("seed %d: got finding %s, but the lost key is %s", seed, f, lost)
			}
		}
	}
}

// TestHeadOfLine checks that LIVE detects head-of-line blocking, and accepts a correct store.
func TestHeadOfLine(t *testing.T) {
	for seed := range require.Seeds(t, uint64(seeds)) {
		for _, broken := range []bool{false, true} {
			toy := newToy(planted{headOfLine: broken})
			ops, _, _ := toy.run(seed)
			l := Liveness{Outages: toy.outages, Bound: 100, Placement: map[string][]int{}}
			for _, op := range ops {
				c := copiesOf(op.Key)
				l.Placement[op.Key] = c[:]
			}
			classes, found := l.Check(ops)
			if broken {
				requireFinding(t, seed, found, Live, "whose servers were all healthy")
			} else if len(found) > 0 || classes[1].Name != Healthy {
				t.Fatalf("seed %d: %v, findings on a correct store: %v", seed, classes, found)
			}
		}
	}
}

// requireFinding fails unless there is a finding of the rule that names a key and contains reason.
func requireFinding(t *testing.T, seed uint64, found []Finding, rule Rule, reason string) {
	t.Helper()
	for _, f := range found {
		if f.Rule == rule && f.Key != "" && strings.Contains(f.Reason, reason) {
			return
		}
	}
	t.Fatalf("seed %d: no %s finding with %q among %d: %v", seed, rule, reason, len(found), found)
}
