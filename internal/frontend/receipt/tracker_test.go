package receipt

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

const tickMillis = 100

// model applies the rules to each job separately.
type model struct {
	jobs             []*modelJob
	closing          bool
	millisSinceClose int64
	millisSinceWrite int64
	pushes           Pushes
}

type modelJob struct {
	Job
	ackedTicks            int64 // consecutive ticks that found it acknowledged
	claimedBy             Pops
	precedesTheEnd        bool
	hasWrite, isAbandoned bool
	isAnswered            bool
	unpushed              uint64
}

type verdicts map[uint64]Verdict

// end gives a verdict to each job for which decide has one.
func (m *model) end(to verdicts, decide func(*modelJob) (Verdict, bool)) {
	m.jobs = slices.DeleteFunc(m.jobs, func(j *modelJob) bool {
		v, ends := decide(j)
		if ends {
			to[j.ID] = v
		}
		return ends
	})
}

func (m *model) pop(to verdicts, follows func(*modelJob) bool) {
	m.end(to, func(j *modelJob) (Verdict, bool) {
		j.isAbandoned = j.isAbandoned || follows(j) && j.hasWrite && j.Receipt == jobs.ByChildRecord
		return Received, follows(j) && !j.isAbandoned
	})
}

func (m *model) tick(to verdicts, tick Tick) {
	if m.closing {
		m.millisSinceClose += tickMillis
	}
	m.millisSinceWrite += tickMillis
	closed := m.millisSinceClose >= CloseMillis && !tick.AwaitsStore
	for _, j := range m.jobs {
		lagMayConcernIt := tick.ProxyLags && j.ackedTicks*tickMillis < proxyReportMillis
		j.ackedTicks++
		if j.End > tick.Acked || lagMayConcernIt {
			j.ackedTicks = 0
		}
	}
	m.pop(to, func(j *modelJob) bool { return j.claimedBy&j.TakenBy != 0 && j.End <= tick.Written })
	m.end(to, func(j *modelJob) (Verdict, bool) {
		windowEnds := !m.closing && !tick.AwaitsStore && !tick.Silent && (j.ackedTicks-1)*tickMillis >= tick.WindowMillis
		isBeingMoved := j.TakenBy == ScriptPop && m.millisSinceWrite < tick.WindowMillis || j.unpushed > 0
		closesInOrder := closed && !tick.ProxyLags && j.precedesTheEnd
		closeSuffices := j.Receipt == jobs.ByClose || j.Receipt == jobs.BySignOff && j.hasWrite ||
			j.Receipt == jobs.ByCommand && j.isAnswered
		switch {
		case j.ackedTicks == 0 || tick.Reset:
			return 0, false
		case j.isAbandoned:
			return Released, closesInOrder || windowEnds
		case windowEnds && !j.Receipt.NeedsRecord() && !isBeingMoved, closesInOrder && closeSuffices && j.unpushed == 0:
			return Received, true
		}
		return Released, closesInOrder
	})
	if closed || tick.Reset {
		m.jobs = nil
	}
}

// reportTask tells the model and the tracker that a worker has started or dropped a task.
func (m *model) reportTask(rng *rand.Rand, tracker *Tracker) {
	if len(m.jobs) == 0 {
		return
	}
	j := m.jobs[rng.IntN(len(m.jobs))]
	isPooled := j.TakenBy == PooledPop
	if rng.IntN(4) == 0 {
		tracker.OnTasksDropped(0, j.Task)
		j.isAbandoned = j.isAbandoned || isPooled
		return
	}
	tracker.OnTaskStarted(j.Task)
	if isPooled && j == m.jobs[len(m.jobs)-1] {
		j.TakenBy = CommandPop
	}
}

// reportPush tells both of a push on any connection.
func (m *model) reportPush(t *testing.T, rng *rand.Rand, tracker *Tracker) {
	isRefused, hasTasks := rng.IntN(4) == 0, false
	if isRefused {
		m.pushes.Refused++
	}
	m.pushes.Started++
	for _, j := range m.jobs {
		hasTasks = hasTasks || j.Tasks > 0
		j.unpushed -= min(j.unpushed, 1)
	}
	require.Equal(t, tracker.OnPushes(m.pushes), isRefused && hasTasks)
}

func TestTrackerAgreesWithModel(t *testing.T) {
	releasedByWindow := 0
	for seed := range require.Seeds(t, uint64(2000)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var tracker Tracker
		var m model
		var appended, started, written, acked int64
		window := rng.Int64N(101) * tickMillis
		event, repeats := 0, 0
		for id := uint64(1); id < 400; id++ {
			if repeats == 0 {
				event, repeats = rng.IntN(68), draw.Burst(rng, proxyReportMillis/tickMillis)
			}
			repeats--
			started += rng.Int64N(appended - started + 1)
			written += rng.Int64N(started - written + 1)
			acked += rng.Int64N(written - acked + 1)
			got, want := verdicts{}, verdicts{}
			judge := func(id uint64, v Verdict) { got[id] = v }
			switch {
			case event < 13:
				appended += 1 + rng.Int64N(3)
				job := Job{id, appended, jobs.ByClose + jobs.Receipt(rng.IntN(int(jobs.ByChildRecord))), CommandPop << rng.IntN(3), 0, jobs.Name(id)}
				if job.TakenBy == ScriptPop {
					job.Tasks = rng.Uint64N(4)
				}
				tracker.Add(job)
				m.jobs = append(m.jobs, &modelJob{Job: job, unpushed: job.Tasks})
			case event < 17:
				pops := Pops(1 + rng.IntN(int(AllPops)))
				tracker.OnPop(pops, written, judge)
				tracker.ConfirmOnceWritten(pops, started)
				isOfItsKind := func(j *modelJob) bool { return pops&j.TakenBy != 0 }
				m.pop(want, func(j *modelJob) bool { return isOfItsKind(j) && j.End <= written })
				for _, j := range m.jobs {
					j.claimedBy = 0
					if j.End <= started {
						j.claimedBy = pops
					}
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
			case event < 28:
				recorded := rng.Uint64N(id)
				tracker.Forget(recorded)
				m.jobs = slices.DeleteFunc(m.jobs, func(j *modelJob) bool { return j.ID == recorded })
			case event < 36:
				tracker.OnWriteCommand()
				m.millisSinceWrite = 0
				for _, j := range m.jobs {
					j.hasWrite = true
				}
			case event < 38:
				tracker.OnInput(started)
				for _, j := range m.jobs {
					j.isAnswered = j.End <= started
				}
			case event < 42:
				m.reportTask(rng, &tracker)
			case event < 46:
				m.reportPush(t, rng, &tracker)
			default:
				tick := Tick{
					ElapsedMillis: tickMillis, WindowMillis: window, Written: written, Acked: acked,
					Silent: rng.IntN(4) == 0, ProxyLags: rng.IntN(20) == 0, Reset: rng.IntN(50) == 0,
					AwaitsStore: rng.IntN(10) == 0,
				}
				require.Equal(t, tracker.OnTick(tick, judge), false)
				m.tick(want, tick)
				if !m.closing && slices.Contains(slices.Collect(maps.Values(want)), Released) {
					releasedByWindow++
				}
			}
			if !maps.Equal(got, want) || tracker.Len() != len(m.jobs) {
				t.Fatalf("seed %d, event %d: judged %v and kept %d, want %v and %d", seed, id, got, tracker.Len(), want, len(m.jobs))
			}
		}
	}
	if require.IsFullScale(t) && releasedByWindow == 0 {
		t.Error("no window has ended for an abandoned job")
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
				unreachable := tracker.OnTick(tick, func(uint64, Verdict) { t.Fatal("the job was confirmed") })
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
				if tracker.OnTick(tick, func(uint64, Verdict) { confirmedAt = now }) {
					unreachableAt = now
				}
			}
			require.Equal(t, confirmedAt, c.confirmedAt)
			require.Equal(t, unreachableAt, c.unreachableAt)
		})
	}
}

// Huey's scheduler pushes thousands of due tasks one by one, for longer than the window.
func TestWritesProlongTheWindowOfAScriptsJob(t *testing.T) {
	const byScript, byCommand, windowTicks = 1, 2, 20
	var tracker Tracker
	tracker.Add(Job{ID: byScript, End: 1, Receipt: jobs.ByCommand, TakenBy: ScriptPop})
	tracker.Add(Job{ID: byCommand, End: 2, Receipt: jobs.ByCommand, TakenBy: CommandPop})
	got := verdicts{}
	tick := Tick{ElapsedMillis: tickMillis, WindowMillis: windowTicks * tickMillis, Written: 2, Acked: 2}
	judge := func(id uint64, v Verdict) { got[id] = v }
	for range 3 * windowTicks {
		tracker.OnWriteCommand()
		tracker.OnTick(tick, judge)
	}
	require.Equal(t, maps.Equal(got, verdicts{byCommand: Received}), true)
	for range windowTicks {
		tracker.OnTick(tick, judge)
	}
	require.Equal(t, maps.Equal(got, verdicts{byScript: Received, byCommand: Received}), true)
}

// An operator's loop pops tasks of Huey, and names none.
func TestPopsConfirmTheOldestOfManyPooledTasks(t *testing.T) {
	var tracker Tracker
	var confirmed uint64
	for id := range uint64(10 * maxPooledTasks) {
		tracker.Add(Job{ID: id, End: int64(id), TakenBy: PooledPop})
		tracker.OnPop(CommandPop, int64(id), func(id uint64, v Verdict) {
			require.Equal(t, id, confirmed)
			require.Equal(t, v, Received)
			confirmed++
		})
		require.Equal(t, tracker.Len(), min(int(id)+1, maxPooledTasks))
	}
}

func TestOnlyAJobThatStaysNeedsProbes(t *testing.T) {
	var tracker Tracker
	tick, ignore := Tick{ElapsedMillis: tickMillis, WindowMillis: 10_000}, func(uint64, Verdict) {}
	for end := range int64(10) {
		tracker.OnPop(CommandPop, end, ignore)
		tracker.Add(Job{End: end, TakenBy: CommandPop})
		tracker.OnTick(tick, ignore)
		require.Equal(t, tracker.NeedsProbes(), false)
	}
	tracker.OnTick(tick, ignore)
	tracker.OnTick(tick, ignore)
	require.Equal(t, tracker.NeedsProbes(), true)
	tracker.OnPop(CommandPop, 10, ignore)
	require.Equal(t, tracker.NeedsProbes(), false)
}

// A dead client may have asked for several jobs, which it gets one by one.
func TestLaterJobsDelayNeitherProbesNorTheEndOfASilence(t *testing.T) {
	var tracker Tracker
	for now := int64(tickMillis); now <= SilenceMillis; now += tickMillis {
		tracker.Add(Job{End: now})
		require.Equal(t, tracker.NeedsProbes(), now > probeAfterMillis)
		tick := Tick{ElapsedMillis: tickMillis, Acked: now, Silent: true}
		require.Equal(t, tracker.OnTick(tick, func(uint64, Verdict) { t.Fatal("a job was confirmed") }), now == SilenceMillis)
	}
}
