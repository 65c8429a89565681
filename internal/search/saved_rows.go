package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	saveInterval = 3 * time.Minute
	// diskCheckInterval is how soon the file gives way when the disk fills up.
	diskCheckInterval = time.Second
	// piecePause spreads a periodic save, at about 50 MB/s, so that the journal's syncs do not wait behind it.
	piecePause = 20 * time.Millisecond
)

var errNoMemory = errors.New("they do not fit into --search-memory")

// loadRows takes the index's rows from the file, if it has them. The comparison that follows corrects them.
func (w *worker) loadRows(ctx context.Context) {
	var rows *engine.Index
	err := w.file.readSection(w.x.text, func(memory int64, fill func([]byte) error) error {
		room, err := w.reserveRows(memory)
		if err != nil {
			return err
		}
		read := func(b []byte) error { return cmp.Or(ctx.Err(), fill(b)) }
		rows, err = engine.Load(w.x.definition, read, room, w.budget.Row, w.getRowShelf())
		return err
	})
	if ctx.Err() != nil {
		closeRows(rows)
		return // loading stays set, so that the file is kept
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		w.note(fmt.Sprintf("the saved rows of an index are not used, so it is built from its documents: %v", err))
	}
	if err != nil {
		rows = engine.New(w.x.definition, w.budget.Row, w.getRowShelf())
	}
	w.setRows(rows)
	_ = w.account() // the next step notices that the index is freed
	w.mu.Lock()
	defer w.mu.Unlock()
	w.x.loading = false
}

// reserveRows counts the memory of saved rows before they are loaded, because other indexes are loaded meanwhile.
// It displaces no index. It returns the most that the rows may take.
func (w *worker) reserveRows(memory int64) (room int64, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	room = w.budget.Rows - w.sumRowsLocked()
	if memory < 0 || memory > room {
		return 0, errNoMemory
	}
	w.x.stats.Memory = memory
	return room, nil
}

// keepRowFile saves the rows from time to time. It removes the file when there is no index, or no room.
func (s *indexer) keepRowFile(ctx context.Context) {
	if s.file.path == "" {
		return
	}
	s.file.removeDraft()
	savedAt := time.Now()
	for respclient.Sleep(ctx, diskCheckInterval) == nil {
		switch {
		case !s.file.hasRoom(0) || s.hasNoIndex():
			s.removeRowFile()
		case time.Since(savedAt) >= saveInterval:
			s.saveRows(ctx, piecePause)
			savedAt = time.Now()
		}
	}
}

func (s *indexer) hasNoIndex() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.definedAt > 0 && len(s.mu.indexes) == 0
}

func (s *indexer) removeRowFile() {
	s.file.remove()
	s.markUnsaved()
}

func (s *indexer) markUnsaved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.unsaved = true
}

// saveRows replaces the file if the rows have changed. It pauses after each piece.
func (s *indexer) saveRows(ctx context.Context, pause time.Duration) {
	if s.file.path == "" {
		return
	}
	if s.hasNoIndex() {
		s.removeRowFile()
		return
	}
	indexes, due := s.beginSave()
	if !due {
		return
	}
	err := s.file.replace(func(w *rowWriter) error {
		for _, x := range indexes {
			if err := saveIndex(ctx, w, x, pause); err != nil {
				return err
			}
		}
		s.shelf.assertIntact()
		return nil
	})
	if err == nil {
		return
	}
	s.markUnsaved()
	if errors.Is(err, errNoRoom) || hostfs.IsFull(err) {
		s.file.remove() // the next attempt may fit without it
	}
	if ctx.Err() == nil && !errors.Is(err, errFreed) {
		s.note(fmt.Sprintf("the rows of the indexes are not saved, so the next start may read all documents: %v", err))
	}
}

// beginSave returns one index for each definition that has rows, and reports whether to save them.
func (s *indexer) beginSave() (indexes []*index, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := map[string]bool{}
	for _, x := range s.mu.logged {
		if x.loading {
			return nil, false // the old file is better
		}
		if !x.isRetired() && x.tracker.Phase() != control.Freed && !seen[x.text] {
			seen[x.text] = true
			indexes = append(indexes, x)
		}
	}
	due = s.mu.unsaved && s.mu.definedAt > 0
	s.mu.unsaved = false
	return indexes, due
}

// saveIndex holds the lock for one piece at a time. So the section mixes moments, which is harmless: each row has
// its version.
func saveIndex(ctx context.Context, w *rowWriter, x *index, pause time.Duration) error {
	x.rowsMu.RLock()
	rows := x.rows
	if rows == nil {
		x.rowsMu.RUnlock()
		return nil
	}
	saver := rows.NewSaver()
	memory := rows.Memory()
	x.rowsMu.RUnlock()

	var piece []byte
	return w.writeSection(x.text, memory, func() (_ []byte, more bool, err error) {
		if err := respclient.Sleep(ctx, pause); err != nil {
			return nil, false, err
		}
		x.rowsMu.RLock()
		defer x.rowsMu.RUnlock()
		if x.rows != rows {
			return nil, false, errFreed
		}
		piece, more = saver.AppendNext(piece[:0])
		return piece, more, nil
	})
}
