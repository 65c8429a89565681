package campaign

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// playWithDamage calls play in healed stores whose collections have lost pages, and returns each run's failure.
// Their steps are so short that the router's periodic check of these collections spans several ticks.
func playWithDamage(t *testing.T, play func(*run)) (failures []*Failure) {
	const stores = 4
	for _, seed := range (Options{First: 1, Seeds: 1000, FeedOnly: true, CollectionsOnly: true}).listSeeds() {
		p := Draw(seed)
		if p.Duplication > 0 || p.Servers < 3 || p.Full || p.ListsAllPartitions {
			continue
		}
		p.Config.CutMillis, p.Config.DeadlineMillis, p.Config.MaxStepWork, p.Config.HotBytes = 1000, 100, 1, 10_000
		r := newRun(p, false)
		damaged := false
		r.execute(func() {
			r.boot()
			r.healer.heal()
			r.collections.reseed(&Step{})
			for range 12 {
				addRenamedCollection(t, r)
			}
			r.servers.killServer(&Step{}, 0)
			r.servers.wipe(0)
			r.healer.heal()
			r.pages.checkDamageReport(r.healer)
			require.Equal(t, r.out.Failure, nil)
			if damaged = r.internals().Vitals().Damaged > 0; damaged {
				play(r)
			}
		})
		if damaged {
			failures = append(failures, r.out.Failure)
		} else {
			require.Equal(t, r.out.Failure, nil)
		}
		if len(failures) == stores {
			break
		}
	}
	require.Equal(t, len(failures), stores)
	return failures
}

// addRenamedCollection writes a collection whose anchor lists two keys, in a database of its own. The damage
// check then has more reads than fit into one step.
func addRenamedCollection(t *testing.T, r *run) {
	cw := r.collections
	settle := func() {
		r.pages.await(r.healer, "the router is not idle", func() bool { return len(cw.pending) == 0 && r.internals().Idle() == nil })
	}
	h := cw.currentHistory()
	require.Equal(t, cw.mayCall(h, 0), true)
	cw.sendFill(h, 0, 0)
	settle()
	cw.send(h, 0, asCommand, statement("rename", oracle.CollectionKey(0), oracle.CollectionKey(1)))
	settle()
	cw.cutHistory(h)
}

func TestFinalPointIsFoundDespiteDamageChecks(t *testing.T) {
	for _, failure := range playWithDamage(t, func(r *run) { r.feed.checkFinalPoint() }) {
		require.Equal(t, failure, nil)
	}
}

func TestDamageDoesNotExcuseAStalledFeed(t *testing.T) {
	failures := playWithDamage(t, func(r *run) {
		r.w.Feed = nil
		r.feed.checkFinalPoint()
	})
	for _, failure := range failures {
		if failure == nil || !strings.HasPrefix(failure.Text, "no current restore point") {
			t.Errorf("the failure is %v", failure)
		}
	}
}
