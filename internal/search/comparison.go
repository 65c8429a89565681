package search

import (
	"context"
	"errors"
	"io"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/search/engine"
)

// comparison is the state of the comparison of an index with a listing.
//
// The worker applies the backlog between two steps, and never while it reads. So a row is set back only by a change
// that a later cut corrects.
type comparison struct {
	listing *listing
	differs []entry // listed keys that must be read
}

func (w *worker) beginComparison(ctx context.Context) {
	w.endComparison()
	w.mu.Lock()
	w.x.tracker.BeginComparison()
	w.x.progress = 0
	w.mu.Unlock()
	w.comparison = &comparison{listing: newListing(ctx, w.store, w.x.definition)}
	clear(w.unreadable)

	w.x.rowsMu.Lock()
	defer w.x.rowsMu.Unlock()
	if w.x.rows == nil {
		w.x.rows = engine.New(w.x.definition, w.budget.Row, w.getRowShelf())
	}
	w.x.rows.BeginComparison()
}

func (w *worker) endComparison() {
	if w.comparison != nil {
		w.comparison.listing.close()
		w.comparison = nil
	}
}

// compare does one step of the comparison.
func (w *worker) compare(ctx context.Context) error {
	if _, err := w.applyBacklog(ctx); err != nil {
		return err
	}
	c := w.comparison
	if len(c.differs) > 0 {
		return w.readDiffering(ctx)
	}
	entries, err := c.listing.next()
	if errors.Is(err, io.EOF) {
		return w.finishComparison()
	}
	if err != nil {
		return err
	}
	w.confirmRows(entries)
	w.mu.Lock()
	w.x.progress = c.listing.progress
	w.mu.Unlock()
	return nil
}

// confirmRows marks the rows that have their listed version, and queues the other keys.
func (w *worker) confirmRows(entries []entry) {
	w.x.rowsMu.Lock()
	defer w.x.rowsMu.Unlock()
	for _, e := range entries {
		if confirmed := w.x.rows.Confirm(e.key, e.head); confirmed {
			w.noteHead(e.head)
		} else {
			w.comparison.differs = append(w.comparison.differs, e)
		}
	}
}

// readDiffering reads one window of the queued keys. Any version will do, because the index needs a later cut.
func (w *worker) readDiffering(ctx context.Context) error {
	w.x.rowsMu.Lock()
	defer w.x.rowsMu.Unlock()
	c := w.comparison
	n := min(len(c.differs), readWindow)
	failed, err := w.readRows(ctx, c.differs[:n], func(entry, *command.Document) {})
	c.differs = append(c.differs[n:], failed...)
	return err
}

// finishComparison removes the rows that neither the listing nor a change has confirmed.
func (w *worker) finishComparison() error {
	w.x.rowsMu.Lock()
	for _, key := range w.x.rows.Unconfirmed() {
		w.x.rows.Remove(key)
		w.modified = true
	}
	w.x.rowsMu.Unlock()
	if err := w.account(); err != nil {
		return err
	}
	w.endComparison()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.x.tracker.EndComparison(w.mu.nextCut)
	w.x.probation = false
	w.cutWanted.raise()
	return nil
}
