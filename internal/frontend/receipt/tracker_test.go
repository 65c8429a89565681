package receipt

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

const tickMillis = 100

// model applies the rules to each job separately.
type model struct {
	jobs             []*modelJob
	closing          bool
	millisSinceClose int64
}

type modelJob struct {
	Job
	ackedTicks              int64 // consecutive ticks that found it acknowledged
	claimed, precedesTheEnd bool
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
		j.ackedTicks++
		if j.End > tick.Acked || tick.ProxyLags || tick.ProxyAway {
			j.ackedTicks = 0
		}
	}
	ids := m.confirm(func(j *modelJob) bool {
		byWindow := !m.closing && !tick.AwaitsStore && (j.ackedTicks-1)*tickMillis >= tick.WindowMillis
		byClose := closed && j.precedesTheEnd && !j.ReturnsOnClose
		byPop := j.claimed && j.End <= tick.Written && !tick.ProxyAway
		return byPop || j.ackedTicks > 0 && !tick.Reset && (byWindow || byClose)
	})
	if closed || tick.Reset || tick.ProxyAway {
		m.jobs = nil
	}
	return ids
}

func TestTrackerAgreesWithModel(t *testing.T) {
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var tracker Tracker
		var m model
		var appended, started, written, acked int64
		window := rng.Int64N(20) * tickMillis
		for id, away := uint64(1), false; id < 100 && !away; id++ {
			started += rng.Int64N(appended - started + 1)
			written += rng.Int64N(started - written + 1)
			acked += rng.Int64N(written - acked + 1)
			var got, want []uint64
			confirm := func(id uint64) { got = append(got, id) }
			switch event := rng.IntN(60); {
			case event < 15:
				appended += 1 + rng.Int64N(3)
				job := Job{id, appended, rng.IntN(2) == 0}
				tracker.Add(job)
				m.jobs = append(m.jobs, &modelJob{Job: job})
			case event < 18:
				tracker.OnPop(written, confirm)
				tracker.ConfirmOnceWritten(started)
				want = m.confirm(func(j *modelJob) bool { return j.End <= written })
				for _, j := range m.jobs {
					j.claimed = j.End <= started
				}
			case event == 18:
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
			default:
				away = rng.IntN(100) == 0
				tick := Tick{
					ElapsedMillis: tickMillis, WindowMillis: window, Written: written, Acked: acked,
					ProxyAway: away, ProxyLags: rng.IntN(20) == 0, Reset: rng.IntN(50) == 0,
					AwaitsStore: rng.IntN(10) == 0,
				}
				require.Equal(t, tracker.OnTick(tick, confirm), away && len(m.jobs) > 0)
				want = m.tick(tick)
			}
			if !slices.Equal(got, want) || tracker.Len() != len(m.jobs) {
				t.Fatalf("seed %d, event %d: confirmed %v and kept %d, want %v and %d", seed, id, got, tracker.Len(), want, len(m.jobs))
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
		"silent":                {func(int64) Tick { return Tick{} }, true},
		"silent behind a proxy": {func(int64) Tick { return Tick{Acked: end, ProxyLags: true} }, true},
		"slow":                  {func(n int64) Tick { return Tick{Acked: n / 50} }, false},
		"slow behind a proxy":   {func(n int64) Tick { return Tick{Acked: end, ProxyLags: true, ProxyAcked: n / 50} }, false},
		"in a long window":      {func(int64) Tick { return Tick{Acked: end, WindowMillis: 3_600_000} }, false},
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
