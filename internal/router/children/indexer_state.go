package children

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// IndexerPhase says what the indexer's process does.
type IndexerPhase string

// The phases of the indexer.
const (
	IndexerNotNeeded IndexerPhase = "not_needed" // the store has no index, so there is no process
	IndexerStarting  IndexerPhase = "starting"   // the process has not reported yet
	IndexerRunning   IndexerPhase = "running"
	IndexerFailed    IndexerPhase = "failed" // the process is silent, has ended or could not start
)

var (
	errRouterStopping  = errors.New("the router is stopping")
	errIndexerStarting = errors.New("it is starting")
)

// IndexerState describes a router's indexer.
type IndexerState struct {
	Phase    IndexerPhase
	Cause    string // of the latest failure; it remains while the next process is starting
	Restarts int64  // after failures, since the router's process began
	// RecentFailures counts the processes that have failed within recentFailureTime.
	RecentFailures int
	// Report is the latest one of the running process. It is empty in other phases, and must not be changed.
	Report indexerlink.Status
}

// State returns the indexer's state. A nil Indexer is never needed.
func (x *Indexer) State() IndexerState {
	if x == nil {
		return IndexerState{Phase: IndexerNotNeeded}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	state := x.mu.state
	state.RecentFailures = len(x.pruneFailuresLocked())
	return state
}

const recentFailureTime = 10 * time.Minute

// pruneFailuresLocked forgets the failures that are not recent, and returns the others.
func (x *Indexer) pruneFailuresLocked() []time.Time {
	x.mu.failures = slices.DeleteFunc(x.mu.failures, func(at time.Time) bool { return time.Since(at) > recentFailureTime })
	return x.mu.failures
}

// IsRunning implements respserver.Indexer.
func (x *Indexer) IsRunning() bool { return x.State().Phase == IndexerRunning }

// HasIndexes reports whether the store had an index when this router last found out.
func (x *Indexer) HasIndexes() bool {
	if x == nil {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.mu.hasIndexes
}

// Watch calls changed with true before a process starts, and with false when none is needed any more. It first
// calls it with the present value. changed must not block or call the Indexer. No call follows stop.
func (x *Indexer) Watch(changed func(needed bool)) (stop func()) {
	if x == nil {
		changed(false)
		return func() {}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.watchers[&changed] = struct{}{}
	changed(x.mu.supervising)
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		delete(x.mu.watchers, &changed)
	}
}

func (x *Indexer) setSupervisingLocked(supervising bool) {
	x.mu.supervising = supervising
	for changed := range x.mu.watchers {
		(*changed)(supervising)
	}
}

// setPhaseLocked wakes the commands that wait for a process. Those that were sent to one that ceases to run end
// with the state's cause.
func (x *Indexer) setPhaseLocked(phase IndexerPhase, cause string) {
	x.mu.state = IndexerState{Phase: phase, Cause: cause, Restarts: x.mu.state.Restarts}
	x.mu.link = nil
	x.mu.endPhase(x.describeFailureLocked())
	x.mu.phase, x.mu.endPhase = context.WithCancelCause(context.Background())
}

// describeFailureLocked returns why no process takes commands.
func (x *Indexer) describeFailureLocked() error {
	switch {
	case x.stopping.Err() != nil:
		return errRouterStopping
	case x.mu.state.Cause != "":
		return errors.New(x.mu.state.Cause)
	}
	return errIndexerStarting
}
