package search

import (
	"context"
	"slices"

	"github.com/distributedstorage/ds/internal/search/control"
)

// An index is compacted only if it has 1/minCompactedShare of the rows' memory. So few workers look at the others.
const minCompactedShare = 100

// compactRows releases the memory that the index keeps for removed rows, if another index lacks memory. The requests
// of this index wait meanwhile.
func (w *worker) compactRows(ctx context.Context) error {
	room, due := w.beginCompaction()
	if !due {
		return nil
	}
	rows, err := w.x.rows.Compact(room, ctx.Err)
	if err == nil {
		w.setRows(rows)
	}
	w.endCompaction(err == nil)
	return w.account()
}

// beginCompaction reports whether a compaction is due, and returns the memory for the copy. Half of the rows must be
// gone since the last attempt, so the removals pay for it.
func (w *worker) beginCompaction() (room int64, due bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.x
	rows := x.stats.Documents + x.stats.Failures
	shrunk := 2*rows < x.peakRows && (w.uncompactedRows == 0 || 2*rows < w.uncompactedRows)
	if !shrunk || x.stats.Memory < w.budget.Rows/minCompactedShare || w.mu.compacting {
		return 0, false
	}
	isFreed := func(other *index) bool { return other.tracker.Phase() == control.Freed }
	if !slices.ContainsFunc(w.mu.logged, isFreed) {
		return 0, false
	}
	w.mu.compacting = true
	room = w.budget.Rows - w.sumRowsLocked() + w.budget.Row // as much as a Put may exceed the limit
	// With a full disk, the copy takes values from the shelf to the heap, and may exceed the original.
	return min(room, x.stats.Memory), true
}

func (w *worker) endCompaction(compacted bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.compacting = false
	w.uncompactedRows = w.x.stats.Documents + w.x.stats.Failures
	if compacted {
		w.uncompactedRows = 0
		w.x.peakRows = 0 // account sets it
	}
}
