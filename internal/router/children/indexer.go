package children

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/sys/lograte"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

const (
	// indexerLinger is how long the process outlasts the last index. Some applications drop and create theirs at
	// every start, and the process keeps the rows for that.
	indexerLinger = time.Minute
	// indexerWait is how long a command waits for a process.
	indexerWait = 5 * time.Second
	// indexerStopTimeout is the time to save the rows, from the beginning of the router's stop. Docker kills a
	// container after ten seconds.
	indexerStopTimeout = 9 * time.Second
)

// Indexer runs "dsctl indexer" while the store has search indexes, and passes it the clients' commands. It belongs to
// a router's process and not to a term as leader, so that a new leader has the indexes in memory. Without an index it
// has no process, goroutine or timer.
//
// A process is needed while there are indexes or commands in progress, and for indexerLinger after the latest sign of
// an index. These are the signs: the leader has read the definitions (RecordIndexes), a follower has heard of that,
// a client creates an index, or the process reports one.
type Indexer struct {
	log    *zap.Logger
	launch indexerLauncher
	memory int64 // the process's limit in bytes
	holds  writerHolds

	stopping   context.Context // ends when the process must save its rows and exit
	stop       context.CancelFunc
	killed     context.Context // ends when it has had its time for that
	kill       context.CancelFunc
	stopOnce   sync.Once
	supervisor sync.WaitGroup

	mu struct {
		sync.Mutex
		serve       func(net.Conn)
		state       IndexerState
		link        *indexerlink.Parent // nil unless the phase is IndexerRunning
		phase       context.Context     // ends with the present phase
		endPhase    context.CancelCauseFunc
		supervising bool // a goroutine runs supervise
		watchers    map[*func(bool)]struct{}

		hasIndexes bool
		commands   int // in Ask
		keptUntil  time.Time
		failures   []time.Time // the recent ones, in order
	}
}

// NewIndexer returns an Indexer without a process.
func NewIndexer(env Env) *Indexer {
	env.Log = lograte.Limit(env.Log)
	x := newIndexer(env.Log, launchDsctlIndexer(env))
	x.memory = env.SearchMemory
	x.holds.enabled = env.SearchHoldsWriters
	return x
}

func newIndexer(log *zap.Logger, launch indexerLauncher) *Indexer {
	x := &Indexer{log: log, launch: launch}
	x.holds.origin = time.Now()
	x.stopping, x.stop = context.WithCancel(context.Background())
	x.killed, x.kill = context.WithCancel(context.Background())
	x.mu.state.Phase = IndexerNotNeeded
	x.mu.phase, x.mu.endPhase = context.WithCancelCause(context.Background())
	x.mu.watchers = map[*func(bool)]struct{}{}
	return x
}

// SetStore names the function that takes the connections of each process to the store. It must not block. Call
// SetStore before a process can be needed. x may be nil.
func (x *Indexer) SetStore(serve func(net.Conn)) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.serve = serve
}

// keepLocked starts a process if there is none, and keeps it for indexerLinger.
func (x *Indexer) keepLocked() {
	x.mu.keptUntil = time.Now().Add(indexerLinger)
	if x.mu.supervising || x.stopping.Err() != nil {
		return
	}
	x.setSupervisingLocked(true)
	x.setPhaseLocked(IndexerStarting, "")
	x.supervisor.Go(x.supervise)
}

// RecordIndexes records whether the store has an index, and starts a process for the first one. x may be nil.
func (x *Indexer) RecordIndexes(exist bool) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.recordIndexesLocked(exist)
}

func (x *Indexer) recordIndexesLocked(exist bool) {
	if exist || x.mu.hasIndexes {
		x.keepLocked()
	}
	x.mu.hasIndexes = exist
}

func (x *Indexer) isNeededLocked() bool {
	return x.stopping.Err() == nil && (x.mu.hasIndexes || x.mu.commands > 0 || time.Now().Before(x.mu.keptUntil))
}

// Ask implements respserver.Indexer. It never repeats a command for the next process, which it might end too.
func (x *Indexer) Ask(ctx context.Context, request []byte, relay func(slice []byte) error) ([]byte, error) {
	x.beginCommand()
	defer x.endCommand()
	link, running, err := x.awaitLink(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", respserver.ErrNoIndexer, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(running, func() { cancel(fmt.Errorf("the indexer has not replied: %w", context.Cause(running))) })()
	return link.Ask(ctx, request, relay)
}

func (x *Indexer) beginCommand() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.commands++
	if x.mu.link == nil {
		x.keepLocked()
	}
}

func (x *Indexer) endCommand() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.commands--
}

// awaitLink returns the link to a running process, and a context that ends when that ceases to run.
func (x *Indexer) awaitLink(ctx context.Context) (*indexerlink.Parent, context.Context, error) {
	for timeout := time.After(indexerWait); ; {
		x.mu.Lock()
		link, phase, failure := x.mu.link, x.mu.phase, x.describeFailureLocked()
		x.mu.Unlock()
		if link != nil {
			return link, phase, nil
		}
		select {
		case <-phase.Done():
		case <-timeout:
			return nil, nil, failure
		case <-x.stopping.Done():
			return nil, nil, errRouterStopping
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		}
	}
}

// BeginStop makes the process save its rows and exit, after the delay. It does not wait. began is the time from which
// indexerStopTimeout counts. Only the first call has an effect. x may be nil.
func (x *Indexer) BeginStop(began time.Time, delay time.Duration) {
	if x == nil {
		return
	}
	x.stopOnce.Do(func() {
		time.AfterFunc(delay, x.stop)
		time.AfterFunc(time.Until(began.Add(indexerStopTimeout)), x.kill)
	})
}

// Stop returns once the process has exited. No other one starts afterwards.
func (x *Indexer) Stop() {
	x.BeginStop(time.Now(), 0)
	x.mu.Lock() // keepLocked must see the stop, or be waited for
	x.stop()
	x.mu.Unlock()
	x.supervisor.Wait()
}
