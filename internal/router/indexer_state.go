package router

import "github.com/distributedstorage/ds/internal/transport/indexerlink"

// IndexerPhase says what the indexer's process does.
type IndexerPhase string

// The phases of the indexer.
const (
	IndexerNotNeeded IndexerPhase = "not_needed" // the store has no index, so there is no process
	IndexerStarting  IndexerPhase = "starting"   // the process has not reported yet
	IndexerRunning   IndexerPhase = "running"
	IndexerFailed    IndexerPhase = "failed" // the process has ended or could not start, and will be restarted
)

// IndexerState describes a router's indexer.
type IndexerState struct {
	Phase    IndexerPhase
	Cause    string // of the latest failure; it remains while the next process is starting
	Restarts int64  // after failures, since the router's process began
	// Report is the latest one of the running process. It is empty in other phases, and must not be changed.
	Report indexerlink.Status
}

// State returns the indexer's state. A nil Indexer is never needed.
func (x *Indexer) State() IndexerState { return IndexerState{Phase: IndexerNotNeeded} }

// Watch calls changed with true before a process starts, and with false when none is needed any more. It first
// calls it with the present value. changed must not block or call the Indexer. No call follows stop.
func (x *Indexer) Watch(changed func(needed bool)) (stop func()) {
	changed(false)
	return func() {}
}
