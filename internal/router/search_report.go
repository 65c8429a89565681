package router

import (
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// CheckSearch returns the state of this router's indexer, or nil if the store has no index. It does not block.
func (c *Config) CheckSearch() *health.Search {
	return evaluateIndexer(c.Indexer.State(), c.SearchMemory)
}

// evaluateIndexer omits the keys and the causes of indexing failures, because the ops port is unauthenticated.
func evaluateIndexer(state children.IndexerState, limit int64) *health.Search {
	if state.Phase == children.IndexerNotNeeded {
		return nil
	}
	report := &state.Report
	f := health.SearchFacts{
		Down: state.Phase == children.IndexerFailed, Cause: state.Cause, Restarts: state.Restarts, RecentFailures: state.RecentFailures,
		StoreError: report.StoreError, Memory: report.Memory, Limit: limit, Room: report.Room, Known: report.Known,
		FileBytes: report.FileBytes,
	}
	for i := range report.Indexes {
		x := &report.Indexes[i]
		f.Indexes = append(f.Indexes, health.Index{
			Name: x.Name, State: health.IndexState(x.State), Percent: countPercentBuilt(x),
			Documents: x.Documents, Bytes: x.Bytes, Failures: x.Failures,
		})
	}
	return health.EvaluateSearch(&f)
}

// countPercentBuilt returns 100 only for an index that answers.
func countPercentBuilt(x *indexerlink.IndexStatus) int64 {
	switch x.State {
	case indexerlink.Ready:
		return 100
	case indexerlink.Building:
		return min(int64(x.Progress*100), 99)
	}
	return 0
}
