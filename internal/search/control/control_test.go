package control

import (
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// newFollowing returns a tracker whose comparison has ended before cut 2 was requested.
func newFollowing() *Tracker {
	t := new(Tracker)
	t.Receive(Cut{Number: 1}, nil)
	t.BeginComparison()
	t.EndComparison(2)
	return t
}

func TestCutMustFollowTheRequestAndAllReads(t *testing.T) {
	tracker := newFollowing()
	require.Equal(t, tracker.Serves(Cut{Number: 1}, 1), false)
	require.Equal(t, tracker.Serves(Cut{Number: 2}, 2), true)
	require.Equal(t, tracker.Serves(Cut{Number: 2}, 3), false)
	tracker.NoteReadAhead(5)
	require.Equal(t, tracker.Serves(Cut{Number: 4}, 1), false)
	require.Equal(t, tracker.Serves(Cut{Number: 5}, 1), true)
}

func TestBreakOutlivesTheComparisonThatItInterrupts(t *testing.T) {
	tracker := newFollowing()
	tracker.Receive(Cut{Number: 2, Broken: true}, nil)
	tracker.BeginComparison()
	tracker.Receive(Cut{Number: 3, Broken: true}, nil)
	tracker.EndComparison(4)
	require.Equal(t, tracker.Phase(), Outdated)
}

func TestOnlyADurableCutHidesAKey(t *testing.T) {
	tracker := newFollowing()
	tracker.NoteHead(kv.Head{Expiry: 5500})
	require.Equal(t, tracker.Serves(Cut{Number: 2, Now: 4999}, 2), true)
	require.Equal(t, tracker.Serves(Cut{Number: 2, Now: 5500}, 2), false)
	tracker.Receive(Cut{Number: 3, Now: 5400, Durable: true}, nil)
	require.Equal(t, tracker.Serves(Cut{Number: 4, Now: 5500}, 2), false)
	tracker.Receive(Cut{Number: 5, Now: 6000, Durable: true}, nil)
	require.Equal(t, tracker.NextExpiry(), 0)
}

func TestBacklogShedsDocumentsBeforeKeys(t *testing.T) {
	tracker := newFollowing()
	tracker.Receive(Cut{Number: 2}, []Change{{Key: "k", Action: Put, Document: &command.Document{Content: make([]byte, 1000)}}})
	tracker.Shed()
	require.Equal(t, tracker.Backlog()[0], Change{Key: "k", Action: Read})
	require.Equal(t, tracker.BacklogBytes(), changeBytes+1)
	tracker.Shed()
	require.Equal(t, tracker.Phase(), Outdated)
	require.Equal(t, tracker.BacklogBytes(), 0)
}

// A failed read or a damaged document returns to the backlog, where its key may have changed again.
func TestBacklogKeepsTheNewestChangeOfEachKey(t *testing.T) {
	tracker := newFollowing()
	tracker.Receive(Cut{Number: 2}, []Change{{Key: "a", Action: Read}, {Key: "b", Action: Read}})
	tracker.Receive(Cut{Number: 3}, []Change{{Key: "b", Action: Remove}})
	tracker.Postpone("b", kv.Head{})
	tracker.Postpone("c", kv.Head{})
	require.Equal(t, tracker.BacklogBytes(), 3*(changeBytes+1))
	cut, taken := tracker.Take()
	require.Equal(t, tracker.BacklogBytes(), 0)
	tracker.Receive(Cut{Number: 4}, []Change{{Key: "d", Action: Remove}}) // while the worker applies the others
	require.Equal(t, cut.Number, 3)
	require.Equal(t, fmt.Sprint(taken), fmt.Sprint([]Change{{Key: "a"}, {Key: "b", Action: Remove}, {Key: "c"}}))
}

// The rows of a freed index are gone or about to go, and it must not be built again before there is room.
func TestFreedIndexStaysFreedUntilItIsRebuilt(t *testing.T) {
	tracker := newFollowing()
	tracker.Free()
	for _, event := range []func(){
		func() { tracker.Receive(Cut{Number: 2, Broken: true}, []Change{{Key: "k"}}) },
		func() { tracker.Postpone("k", kv.Head{}) },
		func() { tracker.EndComparison(2) },
		tracker.BeginComparison,
		tracker.Shed,
	} {
		event()
		require.Equal(t, tracker.Phase(), Freed)
		require.Equal(t, tracker.BacklogBytes(), 0)
		require.Equal(t, tracker.Serves(Cut{Number: 9}, 1), false)
	}
	tracker.Rebuild()
	require.Equal(t, tracker.Phase(), Outdated)
}

func TestExpiringDocumentsAreCountedWithoutAChange(t *testing.T) {
	for _, expiring := range []bool{false, true} {
		var r Recovery
		r.NoteFailure(0, 1000, 10)
		require.Equal(t, r.BeginCensus(0), true)
		r.EndCensus(0, 0, Census{Documents: 100, Bytes: 100, Expiring: expiring})
		require.Equal(t, r.BeginCensus(minCensusPauseMillis-1), false)
		require.Equal(t, r.BeginCensus(minCensusPauseMillis), expiring)
	}
}

func TestChangeDuringACensusEarnsAnother(t *testing.T) {
	var r Recovery
	r.NoteFailure(0, 1000, 10)
	require.Equal(t, r.BeginCensus(0), true)
	r.NoteChange()
	r.EndCensus(0, 0, Census{Documents: 100, Bytes: 100})
	require.Equal(t, r.BeginCensus(0), false)
	require.Equal(t, r.BeginCensus(minCensusPauseMillis), true)
}

func TestBusyKeysAreBoundedAndCalmDown(t *testing.T) {
	var busy BusyKeys
	for _, key := range []string{"once", "calm", "calm", "hot", "hot", "excess", "excess"} {
		busy.Add(key, 1, 40, 100)
	}
	require.Equal(t, fmt.Sprint(busy.Select(2)), "[calm hot]")
	for cut := uint64(2); cut <= 10; cut++ {
		busy.noteVersion("calm", cut, 1)
		busy.noteVersion("hot", cut, cut)
	}
	require.Equal(t, fmt.Sprint(busy.Select(calmCuts+3)), "[hot]")
}

func TestVictimIsTheLargestOfTheWeakest(t *testing.T) {
	all := []Usage{{50, Regular}, {60, Regular}, {10, Probation}, {5, Retired}}
	require.Equal(t, ChooseVictim(all, 125), -1)
	for _, want := range []int{3, 2, 1, 0} {
		require.Equal(t, ChooseVictim(all, 10), want)
		all[want].Bytes = 0
	}
}

func TestRecoveryGuessesEverMoreRarely(t *testing.T) {
	var r Recovery
	for _, pause := range []int64{firstGuessMillis, 2 * firstGuessMillis, 4 * firstGuessMillis} {
		r.NoteFailure(0, 1000, 10)
		r.EndCensus(0, 0, Census{Documents: 100, Bytes: 100})
		require.Equal(t, r.ShouldRebuild(pause, 10_000), false)
		require.Equal(t, r.ShouldRebuild(0, 11_000), true)
		r.EndCensus(0, 0, Census{Documents: 99, Bytes: 99})
		require.Equal(t, r.ShouldRebuild(pause-1, 1000), false)
		require.Equal(t, r.ShouldRebuild(pause, 1000), true)
	}
}
