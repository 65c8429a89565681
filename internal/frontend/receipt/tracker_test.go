package receipt

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

const tickMillis = 100

// model applies the rules to each job separately.
type model struct {
	jobs              []*modelJob
	closing           bool
	millisSinceClose  int64
	lateConfirmations int // of jobs that would have returned without a late write
}

type modelJob struct {
	Job
	ackedTicks                 int64 // consecutive ticks that found it acknowledged
	claimed, precedesTheEnd    bool
	hasLateInput, hasLateWrite bool
}

func (m *model) confirm(isReceived func(*modelJob) bool) (ids []uint64) {
	for _, j := range m.jobs {
		if isReceived(j) {
			ids = append(ids, j.ID)
		}
	}
	m.jobs = slices.DeleteFunc(m.jobs, isReceived)
	return ids
}

func (m *model) tick(tick Tick) []uint64 {
	if m.closing {
		m.millisSinceClose += tickMillis
	}
	closed := m.millisSinceClose >= CloseMillis && !tick.AwaitsStore
	for _, j := range m.jobs {
		lagMayConcernIt := tick.ProxyLags && j.ackedTicks*tickMillis < proxyReportMillis
		j.ackedTicks++
		if j.End > tick.Acked || lagMayConcernIt {
			j.ackedTicks, j.hasLateInput, j.hasLateWrite = 0, false, false
		}
	}
	ids := m.confirm(func(j *modelJob) bool {
		byWindow := !m.closing && !tick.AwaitsStore && !tick.Silent && (j.ackedTicks-1)*tickMillis >= tick.WindowMillis
		returnsOnClose := j.ReturnsOnClose && !(j.hasLateWrite && tick.TrustsWrites)
		byClose := closed && !tick.ProxyLags && j.precedesTheEnd && !returnsOnClose
		if byClose && j.ReturnsOnClose && !tick.Reset {
			m.lateConfirmations++
		}
		byPop := j.claimed && j.End <= tick.Written
		return byPop || j.ackedTicks > 0 && !tick.Reset && (byWindow || byClose)
	})
	if closed || tick.Reset {
		m.jobs = nil
	}
	return ids
}

func TestTrackerAgreesWithModel(t *testing.T) {
	lateConfirmations := 0
	for seed := range require.Seeds(t, uint64(2000)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var tracker Tracker
		var m model
		var appended, started, written, acked int64
		window := rng.Int64N(101) * tickMillis
		event, repeats := 0, 0
		for id := uint64(1); id < 400; id++ {
			if repeats == 0 {
				event, repeats = rng.IntN(60), draw.Burst(rng, proxyReportMillis/tickMillis)
			}
			repeats--
			started += rng.Int64N(appended - started + 1)
			written += rng.Int64N(started - written + 1)
			acked += rng.Int64N(written - acked + 1)
			var got, want []uint64
			confirm := func(id uint64) { got = append(got, id) }
			switch {
			case event < 13:
				appended += 1 + rng.Int64N(3)
				job := Job{id, appended, rng.IntN(2) == 0}
				tracker.Add(job)
				m.jobs = append(m.jobs, &modelJob{Job: job})
			case event < 15:
				tracker.OnPop(written, confirm)
				tracker.ConfirmOnceWritten(started)
				want = m.confirm(func(j *modelJob) bool { return j.End <= written })
				for _, j := range m.jobs {
					j.claimed = j.End <= started
				}
			case event < 19:
				tracker.BeginClose(started)
				for _, j := range m.jobs {
					j.precedesTheEnd = j.precedesTheEnd || !m.closing && j.End <= started
				}
				m.closing = true
			case event == 19:
				tracker.Revoke()
				for _, j := range m.jobs {
					j.precedesTheEnd = false
				}
				m.closing = true
			case event < 28 && !m.closing:
				tracker.OnInput()
				for _, j := range m.jobs {
					j.hasLateInput = (j.ackedTicks-1)*tickMillis >= lateWriteMillis
				}
			case event < 36:
				tracker.OnWriteCommand()
				for _, j := range m.jobs {
					j.hasLateWrite = j.hasLateInput
				}
			default:
				tick := Tick{
					ElapsedMillis: tickMillis, WindowMillis: window, Written: written, Acked: acked,
					Silent: rng.IntN(4) == 0, ProxyLags: rng.IntN(20) == 0, Reset: rng.IntN(50) == 0,
					AwaitsStore: rng.IntN(10) == 0, TrustsWrites: rng.IntN(4) != 0,
				}
				require.Equal(t, tracker.OnTick(tick, confirm), false)
				want = m.tick(tick)
			}
			if !slices.Equal(got, want) || tracker.Len() != len(m.jobs) {
				t.Fatalf("seed %d, event %d: confirmed %v and kept %d, want %v and %d", seed, id, got, tracker.Len(), want, len(m.jobs))
			}
		}
		lateConfirmations += m.lateConfirmations
	}
	if require.IsFullScale(t) && lateConfirmations == 0 {
		t.Error("no close has followed a late write")
	}
}

// The reply and the write can fall anywhere between two ticks.
func TestWriteIsLateAfterTwoSeconds(t *testing.T) {
	const delayedAckMillis = 40
	for delay, want := range map[int64]bool{1: false, 1700: false, 2000: true, 9000: true} {
		for repliedAt := range int64(tickMillis) {
			var tracker Tracker
			tracker.Add(Job{End: 1, ReturnsOnClose: true})
			tick, confirmed := Tick{ElapsedMillis: tickMillis, WindowMillis: 10_000, TrustsWrites: true}, false
			for now := repliedAt; tracker.Len() > 0; now++ {
				switch now - repliedAt {
				case delayedAckMillis:
					tick.Acked = 1
				case delay:
					tracker.OnInput()
					tracker.OnWriteCommand()
				case 9500:
					tracker.BeginClose(1)
				}
				if now%tickMillis == 0 {
					tracker.OnTick(tick, func(uint64) { confirmed = true })
				}
			}
			if confirmed != want {
				t.Fatalf("reply at %d ms, write %d ms later: confirmed is %v", repliedAt, delay, confirmed)
			}
		}
	}
}

func TestOnlyAStalledClientIsUnreachable(t *testing.T) {
	const end = 1000
	for name, c := range map[string]struct {
		tick   func(n int64) Tick
		stalls bool
	}{
		"not reading":                            {func(int64) Tick { return Tick{} }, true},
		"not reading behind a proxy":             {func(int64) Tick { return Tick{Acked: end, ProxyLags: true} }, true},
		"slow":                                   {func(n int64) Tick { return Tick{Acked: n / 50} }, false},
		"slow behind a proxy":                    {func(n int64) Tick { return Tick{Acked: end, ProxyLags: true, ProxyAcked: n / 50} }, false},
		"slow with a later reply behind a proxy": {func(n int64) Tick { return Tick{Acked: end, WindowMillis: 3_600_000, ProxyLags: n > 30} }, false},
		"in a long window":                       {func(int64) Tick { return Tick{Acked: end, WindowMillis: 3_600_000} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			var tracker Tracker
			tracker.Add(Job{ID: 1, End: end})
			for n := int64(1); n < end; n++ {
				tick := c.tick(n)
				tick.ElapsedMillis = tickMillis
				unreachable := tracker.OnTick(tick, func(uint64) { t.Fatal("the job was confirmed") })
				require.Equal(t, unreachable, c.stalls && n*tickMillis == UnackedMillis)
			}
		})
	}
}

// Times count from the job's reply. The client's kernel has acknowledged it, unless the outage begins at 0 or before.
func TestSilence(t *testing.T) {
	const never = 60_000
	for name, c := range map[string]struct {
		window, lastAnswer, nextAnswer int64
		confirmedAt, unreachableAt     int64
	}{
		"dead long before the reply":       {10_000, -never, never, 0, 7000},
		"dead after the reply":             {10_000, 100, never, 0, 7000},
		"dead late in the window":          {10_000, 8000, never, 0, 14_900},
		"dead after the window":            {10_000, 10_000, never, 10_100, 0},
		"dead in a short window":           {2000, 100, never, 0, 7000},
		"dead in a long window":            {3_600_000, 30_000, never, 0, 36_900},
		"back at the fifth retransmission": {10_000, -never, 6600, 16_600, 0},
		"back within the window":           {10_000, 1000, 6000, 10_100, 0},
		"back after a short window":        {2000, 100, 5000, 5000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var tracker Tracker
			tracker.OnTick(Tick{ElapsedMillis: never, Silent: true}, nil) // silence without a job does not count
			tracker.Add(Job{ID: 1, End: 1})
			var confirmedAt, unreachableAt int64
			for now := int64(tickMillis); now < never && tracker.Len() > 0; now += tickMillis {
				tick := Tick{ElapsedMillis: tickMillis, WindowMillis: c.window, Silent: now >= c.lastAnswer+AnswerMillis && now < c.nextAnswer}
				if c.lastAnswer > 0 || now >= c.nextAnswer {
					tick.Acked = 1
				}
				if tracker.OnTick(tick, func(uint64) { confirmedAt = now }) {
					unreachableAt = now
				}
			}
			require.Equal(t, confirmedAt, c.confirmedAt)
			require.Equal(t, unreachableAt, c.unreachableAt)
		})
	}
}

func TestOnlyAJobThatStaysNeedsProbes(t *testing.T) {
	var tracker Tracker
	tick, ignore := Tick{ElapsedMillis: tickMillis, WindowMillis: 10_000}, func(uint64) {}
	for end := range int64(10) {
		tracker.OnPop(end, ignore)
		tracker.Add(Job{End: end})
		tracker.OnTick(tick, ignore)
		require.Equal(t, tracker.NeedsProbes(), false)
	}
	tracker.OnTick(tick, ignore)
	tracker.OnTick(tick, ignore)
	require.Equal(t, tracker.NeedsProbes(), true)
	tracker.OnPop(10, ignore)
	require.Equal(t, tracker.NeedsProbes(), false)
}

// A dead client may have asked for several jobs, which it gets one by one.
func TestLaterJobsDelayNeitherProbesNorTheEndOfASilence(t *testing.T) {
	var tracker Tracker
	for now := int64(tickMillis); now <= SilenceMillis; now += tickMillis {
		tracker.Add(Job{End: now})
		require.Equal(t, tracker.NeedsProbes(), now > probeAfterMillis)
		tick := Tick{ElapsedMillis: tickMillis, Acked: now, Silent: true}
		require.Equal(t, tracker.OnTick(tick, func(uint64) { t.Fatal("a job was confirmed") }), now == SilenceMillis)
	}
}
