package search

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
)

const (
	// purgeRows is the number of expired rows that are removed under one lock: some milliseconds of work.
	purgeRows = 4096
	// rereadInterval is the pause between two reads of a damaged document, of which another replica may return.
	rereadInterval = time.Minute
)

// errFreed ends the work on an index whose rows are to be freed.
var errFreed = errors.New("the index is freed")

// worker keeps the rows of one index equal to the store.
type worker struct {
	*indexer
	x          *index
	comparison *comparison // nil unless one is in progress

	unreadable      map[string]kv.Head // the failures that may end by themselves, with the versions in which they were expected
	rereadAt        time.Time
	uncompactedRows int // the number of rows of which a copy did not fit, or 0

	lackedDisk  atomic.Bool // see rowShelf
	wantedShelf int64       // the size of the shelf with which the freed rows may fit; 0 unless they have lacked disk

	// These fields describe the rows since they were last accounted for.
	modified   bool
	addedBytes int
	expiring   []kv.Head // of the rows that were put or confirmed
}

func (s *indexer) runWorker(ctx context.Context, x *index) {
	w := &worker{indexer: s, x: x, unreadable: map[string]kv.Head{}}
	defer w.endComparison()
	defer w.dropRetiredRows()
	w.loadRows(ctx)
	var outage respclient.Outage
	for ctx.Err() == nil {
		err := w.step(ctx)
		if errors.Is(err, errFreed) {
			err = nil
		}
		s.mu.Lock()
		x.failure = err
		busy := x.tracker.Phase() == control.Outdated || x.tracker.Phase() == control.Comparing
		s.mu.Unlock()
		if err != nil {
			_ = outage.BackOff(ctx) // the loop checks ctx
			continue
		}
		outage = respclient.Outage{}
		if !busy {
			select {
			case <-x.wake:
			case <-ctx.Done():
			}
		}
	}
}

// step does the next piece of work of the index's phase.
func (w *worker) step(ctx context.Context) error {
	w.mu.Lock()
	phase := w.x.tracker.Phase()
	w.mu.Unlock()
	switch phase {
	case control.Outdated:
		w.beginComparison(ctx)
	case control.Comparing:
		return w.compare(ctx)
	case control.Following:
		return w.follow(ctx)
	case control.Freed:
		w.noteWantedShelf()
		w.dropRows()
		return w.considerRebuild(ctx)
	}
	return nil
}

// follow brings the rows to the latest cut, and lets the requests use it.
func (w *worker) follow(ctx context.Context) error {
	w.scheduleRereads()
	cut, skipped := w.skipBacklog()
	if !skipped {
		var err error
		if cut, err = w.applyBacklog(ctx); err != nil {
			return err
		}
	}
	if err := w.purgeExpired(cut.Now); err != nil {
		return err
	}
	w.admitWaiters(cut)
	return w.compactRows(ctx)
}

// skipBacklog takes the backlog if it would change no row. So a long query delays no other while the index is calm.
func (w *worker) skipBacklog() (cut control.Cut, skipped bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := &w.x.tracker
	if slices.ContainsFunc(t.Backlog(), w.changesRow) || len(w.x.rows.ExpiredFields(t.Latest().Now)) > 0 {
		return control.Cut{}, false
	}
	cut, _ = t.Take()
	return cut, true
}

func (w *worker) changesRow(c control.Change) bool {
	version, exists := w.x.rows.Version(c.Key)
	if c.Action == control.Remove {
		return exists
	}
	return !exists || !version.Matches(c.Head)
}

// purgeExpired removes some expired rows, unless a query is running. No query depends on that.
func (w *worker) purgeExpired(now int64) error {
	locked := w.x.rowsMu.TryLock()
	if !locked {
		return nil
	}
	defer w.x.rowsMu.Unlock()
	removed := w.x.rows.RemoveExpired(now, purgeRows)
	if removed == 0 {
		return nil
	}
	if removed == purgeRows {
		w.x.wake.raise()
	}
	w.modified = true
	return w.account()
}

// scheduleRereads adds the unreadable documents to the backlog from time to time.
func (w *worker) scheduleRereads() {
	if len(w.unreadable) == 0 || time.Now().Before(w.rereadAt) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, head := range w.unreadable {
		w.x.tracker.Postpone(key, head)
	}
	clear(w.unreadable)
}

// admitWaiters hands a read lock to each request that may use the cut at which the rows are.
func (w *worker) admitWaiters(cut control.Cut) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.x
	var remaining []*waiter
	for _, waiter := range x.waiters {
		if !x.tracker.Serves(cut, waiter.ticket) {
			remaining = append(remaining, waiter)
			continue
		}
		x.rowsMu.RLock() // does not wait, because this goroutine is the only writer
		waiter.admitted <- admission{view: view{x: x, now: cut.Now}}
	}
	x.waiters = remaining
	if len(remaining) > 0 {
		w.cutWanted.raise()
	}
}

// setRows replaces the rows, once no query uses them.
func (w *worker) setRows(rows *engine.Index) {
	w.x.rowsMu.Lock()
	defer w.x.rowsMu.Unlock()
	closeRows(w.x.rows)
	w.x.rows = rows
}

func closeRows(rows *engine.Index) {
	if rows != nil {
		rows.Close()
	}
}

// dropRetiredRows runs when the worker ends. An index that is not retired keeps its rows for the last save.
func (w *worker) dropRetiredRows() {
	w.mu.Lock()
	retired := w.x.isRetired()
	w.mu.Unlock()
	if retired {
		w.dropRows()
	}
}
