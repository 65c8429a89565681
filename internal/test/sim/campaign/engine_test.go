package campaign

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// seedsWith returns the first n seeds whose plans match.
func seedsWith(n int, match func(*Plan) bool) (seeds []uint64) {
	for seed := uint64(1); len(seeds) < n; seed++ {
		if match(Draw(seed)) {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// checkDeterministic checks that each seed gives the same trace twice, and, at full scale, that some seed reaches
// each of the given states.
func checkDeterministic(t *testing.T, seeds []uint64, reached ...state) {
	t.Helper()
	seen := [states]uint32{}
	for _, seed := range seeds {
		a, b := Run(Draw(seed), nil, true), Run(Draw(seed), nil, true)
		if a.Hash != b.Hash || a.Seen != b.Seen || a.Trace == "" {
			t.Errorf("seed %d: traces %x and %x, states %v and %v", seed, a.Hash, b.Hash, a.Seen, b.Seen)
		}
		if a.Failure != nil {
			t.Errorf("seed %d: %v", seed, a.Failure)
		}
		for s := range seen {
			seen[s] += a.Seen[s]
		}
	}
	for _, s := range reached {
		if seen[s] == 0 && require.IsFullScale(t) {
			t.Errorf("never reached: %s", StateNames[s])
		}
	}
}

// TestSameSeedSameTraceDurable checks that runs with the production server engine are deterministic.
func TestSameSeedSameTraceDurable(t *testing.T) {
	checkDeterministic(t, seedsWith(require.Seeds(t, 50), func(p *Plan) bool { return p.Engine == engineDurable }),
		stateCheckpoint, stateSegmentReused, stateCutInside, stateCutOpen, stateTornLog, stateFileCorrupted, stateReadError, stateDamagedRefused, stateDamagedOpened)
}

// TestSameSeedSameTraceJournal checks that Pebble's background goroutines don't affect the trace.
func TestSameSeedSameTraceJournal(t *testing.T) {
	checkDeterministic(t, seedsWith(require.Seeds(t, 36), func(p *Plan) bool { return p.Journal == engineDurable }),
		stateJournalCut, stateJournalTorn, stateJournalReopened, stateJournalCached, stateJournalFull)
}

// A panic that escaped the run would end the campaign before it could name the seed.
func TestPanicInCleanupFailsTheSeed(t *testing.T) {
	seed := seedsWith(1, func(p *Plan) bool { return p.Engine == engineDurable })[0]
	for want, play := range map[string]func(){
		"closeEngine":       func() {},
		"the first failure": func() { panic("the first failure") },
	} {
		r := newRun(Draw(seed), true)
		r.execute(func() {
			r.boot()
			r.w.Servers = append(r.w.Servers, nil)
			play()
		})
		if r.out.Failure == nil || !strings.Contains(r.out.Failure.Text, want) {
			t.Errorf("the failure is %v, want %q", r.out.Failure, want)
		}
		if !strings.Contains(r.out.Trace, want) {
			t.Errorf("the trace lacks %q", want)
		}
	}
}
