package search

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

const (
	// After slowIntake without a cut, the status says that the store does not respond.
	slowIntake = 2 * obstacleTimeout
	// stuckIntake exceeds the timeouts of all calls for one cut. After it, the reports end, so the router restarts
	// the process.
	stuckIntake = 10 * storeTimeout
)

func (s *indexer) reportStatus(ctx context.Context, link *indexerlink.Child) {
	for {
		status, silence := s.collectStatus()
		if silence < stuckIntake {
			status.Memory = measureProcess()
			_ = link.Report(status) // Serve notices a failure
		}
		if respclient.Sleep(ctx, indexerlink.StatusInterval*9/10) != nil {
			return
		}
	}
}

// collectStatus also returns the time since the intake's last attempt.
func (s *indexer) collectStatus() (status indexerlink.Status, silence time.Duration) {
	status.FileBytes = s.shelf.measure()
	s.mu.Lock()
	defer s.mu.Unlock()
	status.Known = s.mu.definedAt > 0
	status.Room = s.budget.Rows
	for name, x := range s.mu.indexes {
		status.Indexes = append(status.Indexes, x.describeLocked(name))
		if x.failure != nil {
			status.StoreError = max(status.StoreError, fmt.Sprintf("index %q: %v", name, x.failure))
		}
	}
	slices.SortFunc(status.Indexes, func(a, b indexerlink.IndexStatus) int { return cmp.Compare(a.Name, b.Name) })
	silence = time.Since(s.mu.intakeAt)
	if s.mu.storeErr != nil {
		status.StoreError = s.mu.storeErr.Error()
	} else if silence > slowIntake {
		status.StoreError = "the store does not respond"
	}
	return status, silence
}

func (x *index) describeLocked(name string) indexerlink.IndexStatus {
	status := indexerlink.IndexStatus{
		Name:      name,
		State:     indexerlink.Building,
		Progress:  x.progress,
		Documents: int64(x.stats.Documents),
		Bytes:     x.stats.Memory,
		Failures:  int64(x.stats.Failures),
		LastKey:   x.stats.LastFailedKey,
		LastCause: x.stats.LastFailure,
	}
	switch {
	case x.invalid != nil:
		status.State = indexerlink.Invalid
		status.LastCause = x.invalid.Error()
	case x.tracker.Phase() == control.Freed:
		status.State = indexerlink.OverLimit
		status.Progress = 0
	case x.tracker.Phase() == control.Following && x.stats.Missing > 0:
		status.State = indexerlink.Incomplete
	case x.tracker.Phase() == control.Following:
		status.State = indexerlink.Ready
	}
	return status
}
