package children

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// indexerRig runs an Indexer with fake processes, in a synctest bubble.
type indexerRig struct {
	*Indexer
	t          *testing.T
	hasIndexes atomic.Bool // in the store
	broken     atomic.Bool // no process starts
	reserved   atomic.Bool // as Watch has told
	launches   atomic.Int64
	alive      atomic.Pointer[fakeIndexer]
}

// fakeIndexer reports each second, and replies to every command, unless it hangs. A pause only delays both.
type fakeIndexer struct {
	hangs       atomic.Bool
	pausedUntil atomic.Int64 // in Unix nanoseconds
	exit        func(error)
}

// pause never shortens an earlier pause, because awaitResume would not notice that.
func (f *fakeIndexer) pause(d time.Duration) {
	f.pausedUntil.Store(max(f.pausedUntil.Load(), time.Now().Add(d).UnixNano()))
}

// awaitResume returns once the process is not paused, or has exited.
func (f *fakeIndexer) awaitResume(exited chan struct{}) {
	for {
		left := time.Until(time.Unix(0, f.pausedUntil.Load()))
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-exited:
			return
		}
	}
}

const fakeSaveTime = 2 * time.Second //lint:duration it passes in synctest

func newIndexerRig(t *testing.T) *indexerRig {
	r := &indexerRig{t: t}
	r.Indexer = newIndexer(zap.NewNop(), r.launchFake)
	r.Watch(r.reserved.Store)
	t.Cleanup(r.Stop)
	return r
}

func (r *indexerRig) launchFake(func(net.Conn)) (*indexerProcess, error) {
	r.launches.Add(1)
	if r.broken.Load() {
		return nil, errors.New("dsctl is missing")
	}
	near, far := net.Pipe()
	p, fake := &indexerProcess{conn: near, exited: make(chan struct{})}, new(fakeIndexer)
	var once sync.Once
	fake.exit = func(err error) {
		once.Do(func() {
			r.alive.Store(nil)
			p.exitErr = err
			far.Close()
			close(p.exited)
		})
	}
	p.kill = func() { fake.exit(errors.New("killed")) }
	p.stop = func() {
		if !fake.hangs.Load() {
			time.AfterFunc(fakeSaveTime, func() { fake.exit(nil) })
		}
	}
	if other := r.alive.Swap(fake); other != nil || !r.reserved.Load() {
		r.t.Errorf("a process starts beside another (%v), or without its memory", other)
	}
	go r.runFake(fake, indexerlink.NewChild(far), p.exited)
	return p, nil
}

func (r *indexerRig) runFake(fake *fakeIndexer, link *indexerlink.Child, exited chan struct{}) {
	go func() {
		_ = link.Serve(func(c *indexerlink.Call) {
			if !fake.hangs.Load() {
				go func() {
					fake.awaitResume(exited)
					c.Reply([]byte("+OK\r\n"))
				}()
			}
		})
	}()
	for {
		fake.awaitResume(exited)
		status := indexerlink.Status{Known: true}
		if r.hasIndexes.Load() {
			status.Indexes = []indexerlink.IndexStatus{{Name: "i"}}
		}
		if !fake.hangs.Load() {
			_ = link.Report(status)
		}
		select {
		case <-time.After(indexerlink.StatusInterval):
		case <-exited:
			return
		}
	}
}

// setIndexes changes the store, and tells the Indexer as the router does.
func (r *indexerRig) setIndexes(exist bool) {
	r.hasIndexes.Store(exist)
	r.RecordIndexes(exist)
}

func (r *indexerRig) ask() error {
	_, err := r.Ask(context.Background(), indexerlink.AppendRequest(nil, false, nil, "ft._list", nil), nil)
	return err
}

func (r *indexerRig) wantPhaseAfter(d time.Duration, want IndexerPhase) {
	r.t.Helper()
	<-time.After(d)
	synctest.Wait()
	require.Equal(r.t, r.State().Phase, want)
}

func TestIndexerLivesAsLongAsTheIndexes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newIndexerRig(t)
		r.setIndexes(false)
		r.wantPhaseAfter(time.Hour, IndexerNotNeeded)
		require.Equal(t, r.launches.Load(), 0)
		r.setIndexes(true)
		r.wantPhaseAfter(10*time.Minute, IndexerRunning)
		r.hasIndexes.Store(false) // a flush, of which only the process knows
		r.wantPhaseAfter(indexerLinger-time.Second, IndexerRunning)
		r.wantPhaseAfter(3*time.Second+fakeSaveTime, IndexerNotNeeded)
		if r.alive.Load() != nil || r.reserved.Load() || r.launches.Load() != 1 {
			t.Errorf("after %d launches, a process or its memory remains", r.launches.Load())
		}
	})
}

func TestFailedIndexerIsRestartedWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newIndexerRig(t)
		r.setIndexes(true)
		require.NoError(t, r.ask())
		r.alive.Load().exit(errors.New("out of memory"))
		r.wantPhaseAfter(0, IndexerFailed)
		require.Equal(t, r.State().Cause, "out of memory")
		require.NoError(t, r.ask())

		r.broken.Store(true)
		r.alive.Load().exit(errors.New("out of memory"))
		r.wantPhaseAfter(5*time.Minute, IndexerFailed)
		err := r.ask()
		require.ErrorIs(t, err, respserver.ErrNoIndexer)
		require.ErrorContains(t, err, "dsctl is missing")
		if s := r.State(); s.Restarts < 15 || s.Restarts > 30 || s.RecentFailures != int(s.Restarts)+1 {
			t.Errorf("after five minutes: %+v", s)
		}
		r.broken.Store(false)
		r.wantPhaseAfter(recentFailureTime+time.Second, IndexerRunning)
		require.Equal(t, r.State().RecentFailures, 0)
	})
}

func TestHungIndexerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newIndexerRig(t)
		r.setIndexes(true)
		require.NoError(t, r.ask())
		first := r.alive.Load()
		first.hangs.Store(true)
		require.ErrorContains(t, r.ask(), errIndexerSilent.Error())
		r.wantPhaseAfter(0, IndexerFailed)
		first.hangs.Store(false)
		r.wantPhaseAfter(time.Second, IndexerRunning)
		require.Equal(t, r.alive.Load(), first)
		first.hangs.Store(true)
		r.wantPhaseAfter((hungIndexerTicks+2)*time.Second, IndexerRunning)
		require.Equal(t, r.launches.Load(), 2)
	})
}

func TestStopGivesTheIndexerALimitedTime(t *testing.T) {
	for hangs, want := range map[bool]time.Duration{false: 3*time.Second + fakeSaveTime, true: indexerStopTimeout} {
		synctest.Test(t, func(t *testing.T) {
			r := newIndexerRig(t)
			r.setIndexes(true)
			require.NoError(t, r.ask())
			r.alive.Load().hangs.Store(hangs)
			began := time.Now()
			<-time.After(3 * time.Second)
			r.BeginStop(began, 0)
			r.Stop()
			require.Equal(t, time.Since(began), want)
			r.setIndexes(true)
			require.ErrorIs(t, r.ask(), errRouterStopping)
			require.Equal(t, r.launches.Load(), 1)
		})
	}
}

// Whatever happens, there is at most one process, and every command ends in time. Once the faults have ended, a
// process runs exactly if the store has an index.
func TestIndexerModel(t *testing.T) {
	for seed := range require.Seeds(t, uint64(100)) {
		synctest.Test(t, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("seed %d", seed)
				}
			}()
			r, random := newIndexerRig(t), rand.New(rand.NewPCG(seed, 0))
			for range 30 {
				r.actAtRandom(random)
				<-time.After(time.Duration(random.Int64N(int64(time.Millisecond << random.IntN(18)))))
			}
			r.broken.Store(false)
			want := IndexerNotNeeded
			if r.hasIndexes.Load() {
				want = IndexerRunning
			}
			r.wantPhaseAfter(3*time.Minute, want)
			require.Equal(t, r.alive.Load() != nil, want == IndexerRunning)
			require.Equal(t, r.reserved.Load(), want == IndexerRunning)
		})
	}
}

func (r *indexerRig) actAtRandom(random *rand.Rand) {
	fake := r.alive.Load()
	switch action := random.IntN(7); {
	case action == 0:
		r.setIndexes(random.IntN(2) == 0)
	case action == 1:
		r.broken.Store(random.IntN(3) == 0)
	case action == 2 && fake != nil:
		fake.exit(errors.New("crashed"))
	case action == 3 && fake != nil:
		fake.hangs.Store(true)
	case action == 4 && fake != nil:
		missedReports := draw.Burst(random, []int{silentIndexerTicks, hungIndexerTicks}[random.IntN(2)])
		fake.pause(time.Duration(missedReports) * indexerlink.StatusInterval)
	default:
		go func() {
			began := time.Now()
			_ = r.ask()
			if took := time.Since(began); took > indexerWait+silentIndexerTicks*indexerlink.StatusInterval {
				r.t.Errorf("a command takes %v", took)
			}
		}()
	}
}
