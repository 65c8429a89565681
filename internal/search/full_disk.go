package search

import (
	"slices"

	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// yieldDisk ends the replies and cursors on the shelf once the disk is down to its reserve. So the store gets their
// space before it has used up that reserve.
func (s *indexer) yieldDisk() {
	if !s.shelf.lacksRoom(0) {
		return
	}
	for call := range s.replies.shelvedCalls.Range {
		call.(*indexerlink.Call).AbortIfStalled(0)
	}
	for _, c := range s.takeShelvedCursors() {
		s.closeCursor(c)
	}
}

// takeShelvedCursors is takeCursor for all idle cursors that have rows on the shelf.
func (s *indexer) takeShelvedCursors() (taken []*cursor) {
	s.cursors.mu.Lock()
	defer s.cursors.mu.Unlock()
	for _, cursors := range s.cursors.byIndex {
		for _, c := range cursors {
			// A cursor is filled before it gets its first timer, so its pieces no longer change.
			if c.idle == nil || !slices.ContainsFunc(c.pieces, s.shelf.holds) {
				continue
			}
			if wasIdle := c.idle.Stop(); wasIdle {
				taken = append(taken, c)
			}
		}
	}
	return taken
}

func (w *worker) getRowShelf() rowShelf {
	return rowShelf{shelfFile: w.shelf, lackedDisk: &w.lackedDisk}
}

// noteWantedShelf must precede the release of freed rows.
func (w *worker) noteWantedShelf() {
	if lacked := w.lackedDisk.Swap(false); lacked {
		w.wantedShelf = w.shelf.measure() + w.x.rows.Memory()
	}
}

// hasDiskRecovered reports whether to build an index again that was freed after a full disk. The space that its own
// rows have released is no reason, or it would be built and freed in turn. But wantedShelf is an upper bound, so any
// room earns a rare attempt.
func (w *worker) hasDiskRecovered() bool {
	if w.wantedShelf == 0 {
		return false
	}
	w.mu.Lock()
	mayGuess := w.x.recovery.MayGuess(w.readClock())
	w.mu.Unlock()
	if mayGuess {
		return !w.shelf.lacksRoom(0)
	}
	missing := min(max(w.wantedShelf-w.shelf.measure(), 0), shelfAddresses)
	return !w.shelf.lacksRoom(int(missing))
}
