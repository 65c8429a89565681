package archive

import (
	"context"
	"crypto/rand"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

// stalledStore accepts no segment until it is released.
type stalledStore struct {
	objectstore.Store
	released atomic.Bool
}

func (s *stalledStore) Create(ctx context.Context, name string, body objectstore.Body) error {
	if strings.HasPrefix(name, segmentDir) && !s.released.Load() {
		return objectstore.ErrUnavailable
	}
	return s.Store.Create(ctx, name, body)
}

//test:large
func TestBaseWaitsForTheUploads(t *testing.T) {
	t.Parallel()
	s, value := newSite(t), make([]byte, 128<<10)
	for key := range 4 * routerScanBytes / len(value) {
		require.Success(t)(rand.Read(value))
		s.do("SET", key, value)
	}
	require.NoError(t, s.start().await("base is complete").stop())
	link := &stalledStore{Store: s.bucket}
	s.cfg.Store, s.cfg.NewBase = link, true
	p := s.start()
	spooled := int64(minWindowBytes / 2)
	for range 4 {
		s.do("INCR", "live")
		s.awaitReport("the next segment", func(r health.Archive) bool {
			grown := r.SpoolBytes > spooled
			spooled = max(spooled, r.SpoolBytes)
			return grown
		})
	}
	link.released.Store(true)
	if spooled > 2*routerScanBytes {
		t.Errorf("live changes wait behind %d bytes", spooled)
	}
	p.await("base is complete")
}

// TestBasePacer runs an endless base over a model of a link, in virtual time.
func TestBasePacer(t *testing.T) {
	const step, seconds = 10 * time.Millisecond, 120
	for _, link := range []struct {
		rate, live int64 // bytes per second
		latency    time.Duration
	}{
		{200e3, 100, step}, {2e6, 100, step}, {2e6, 1e6, 10 * step}, {30e6, 1e6, 20 * step},
	} {
		var p basePacer
		var now, busyUntil time.Time
		var done []time.Time
		var uploaded, spooled int64
		var worst time.Duration
		for range seconds * time.Second / step {
			now = now.Add(step)
			for uploaded < int64(len(done)) && !done[uploaded].After(now) {
				uploaded++
			}
			p.advance(uploaded, now)
			if len(done) > 0 && p.allowance() > 0 { // a base begins with a cut
				p.read += 400e3
			}
			p.read += link.live / int64(time.Second/step)
			if now.Nanosecond() != 0 {
				continue
			}
			delay := max(0, busyUntil.Sub(now)) + link.latency + time.Duration(p.read-spooled)*time.Second/time.Duration(link.rate)
			busyUntil, spooled, worst = now.Add(delay), p.read, max(worst, delay)
			done = append(done, busyUntil)
			p.addSpooled(int64(len(done)), now)
		}
		used := float64(p.uploaded) / float64(link.rate*seconds)
		if worst > 8*time.Second || used < 0.7 {
			t.Errorf("%+v: a segment has waited for %v, and %.2f of the link was used", link, worst, used)
		}
	}
}
