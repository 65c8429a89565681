package children

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// writerHolds grants the indexer's requests to hold writers. The router keeps the time, so that an indexer which
// stalls can't prolong a hold.
type writerHolds struct {
	enabled bool
	origin  time.Time
	current atomic.Pointer[resp.Hold]

	mu struct {
		sync.Mutex
		ration     resp.HoldRation
		afterwards []func() // see AfterHold
	}
}

// WriterHold implements respserver.Indexer.
func (x *Indexer) WriterHold() *resp.Hold { return x.holds.current.Load() }

// AfterHold implements respserver.Indexer.
func (x *Indexer) AfterHold(hold *resp.Hold, f func()) {
	w := &x.holds
	w.mu.Lock()
	defer w.mu.Unlock()
	if hold == w.current.Load() {
		w.mu.afterwards = append(w.mu.afterwards, f)
	} else {
		go f()
	}
}

// request begins a hold if the writers have had their time. Without a prefix, it ends the present one.
func (w *writerHolds) request(prefixes []string) {
	if len(prefixes) == 0 {
		w.end(w.current.Load())
	} else if w.enabled {
		w.begin(prefixes)
	}
}

func (w *writerHolds) begin(prefixes []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	granted := w.mu.ration.Begin(time.Since(w.origin).Microseconds())
	if !granted {
		return
	}
	hold := &resp.Hold{Prefixes: prefixes}
	w.current.Store(hold)
	time.AfterFunc(resp.MaxHoldMillis*time.Millisecond, func() { w.end(hold) })
}

// end ends a hold, unless it is nil or over.
func (w *writerHolds) end(hold *resp.Hold) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if hold == nil || hold != w.current.Load() {
		return
	}
	w.current.Store(nil)
	for _, f := range w.mu.afterwards {
		go f()
	}
	w.mu.afterwards = nil
	w.mu.ration.End(time.Since(w.origin).Microseconds())
}
