package search

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/sys/size"
)

// account publishes the state of the rows, and frees indexes until all fit. It returns errFreed if the worker's
// own index is freed.
func (w *worker) account() error {
	stats := w.x.rows.Stats()
	w.mu.Lock()
	defer w.mu.Unlock()
	x := w.x
	for _, h := range w.expiring {
		x.tracker.NoteHead(h)
	}
	w.mu.unsaved = w.mu.unsaved || w.modified
	w.expiring = w.expiring[:0]
	w.modified = false
	w.addedBytes = 0
	if x.tracker.Phase() != control.Freed {
		grown := stats.Memory > x.stats.Memory
		x.stats = stats
		x.peakRows = max(x.peakRows, stats.Documents+stats.Failures)
		if grown {
			w.enforceLimitLocked()
		}
	}
	if x.tracker.Phase() == control.Freed {
		return errFreed
	}
	return nil
}

func (s *indexer) enforceLimitLocked() {
	for s.sumRowsLocked() > s.budget.Rows {
		usage := make([]control.Usage, len(s.mu.logged))
		for i, x := range s.mu.logged {
			usage[i] = control.Usage{Bytes: x.stats.Memory, Standing: x.getStandingLocked()}
		}
		victim := s.mu.logged[control.ChooseVictim(usage, s.budget.Rows)]
		if victim.isRetired() {
			s.discardLocked(victim)
		} else {
			s.freeLocked(victim)
		}
	}
}

func (x *index) getStandingLocked() control.Standing {
	switch {
	case x.isRetired():
		return control.Retired
	case x.probation:
		return control.Probation
	}
	return control.Regular
}

// sumRowsLocked returns the memory of all rows.
func (s *indexer) sumRowsLocked() (bytes int64) {
	for _, x := range s.mu.logged {
		bytes += x.stats.Memory
	}
	return bytes
}

// measureRoomLocked returns the memory for further rows, once the retired indexes have given way.
func (s *indexer) measureRoomLocked() int64 {
	room := s.budget.Rows
	for _, x := range s.mu.logged {
		if !x.isRetired() {
			room -= x.stats.Memory
		}
	}
	return room
}

// freeLocked fails the requests of an index, and makes its worker drop the rows.
func (s *indexer) freeLocked(x *index) {
	x.recovery.NoteFailure(s.readClock(), x.stats.Memory, int64(x.peakRows))
	x.tracker.Free()
	x.stats = engine.Stats{}
	x.peakRows = 0
	s.mu.unsaved = true
	x.dismissWaitersLocked(s.describeShortage())
	x.wake.raise()
}

func (s *indexer) describeShortage() error {
	return fmt.Errorf("ERR the index does not fit into --search-memory (%s): raise that setting, delete documents, or drop an index. "+
		"If the router's disk is nearly full, free space there first",
		size.Format(s.budget.Limit))
}

// dropRows releases the rows of a freed or discarded index.
func (w *worker) dropRows() {
	w.endComparison()
	if w.x.rows != nil {
		w.setRows(nil)
	}
}

// considerRebuild leaves the phase Freed if the index may fit again.
func (w *worker) considerRebuild(ctx context.Context) error {
	x := w.x
	began := w.readClock()
	w.mu.Lock()
	due := x.recovery.BeginCensus(began)
	w.mu.Unlock()
	var census control.Census
	var err error
	if due {
		census, err = w.takeCensus(ctx)
	}

	diskRecovered := w.hasDiskRecovered()

	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		x.recovery.NoteChange()
		return err
	}
	if due {
		x.recovery.EndCensus(began, w.readClock(), census)
	}
	if !x.isRetired() && (diskRecovered || x.recovery.ShouldRebuild(w.readClock(), w.measureRoomLocked())) {
		w.wantedShelf = 0
		x.probation = true
		x.tracker.Rebuild()
	}
	return nil
}

func (w *worker) takeCensus(ctx context.Context) (c control.Census, err error) {
	l := newListing(ctx, w.store, w.x.definition)
	defer l.close()
	for {
		entries, err := l.next()
		if errors.Is(err, io.EOF) {
			return c, nil
		}
		if err != nil {
			return c, err
		}
		for _, e := range entries {
			c.Documents++
			c.Bytes += int64(len(e.key)) + int64(e.head.Length)
			c.Expiring = c.Expiring || e.head.Expiry != 0
		}
	}
}
