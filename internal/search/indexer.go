package search

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// Config configures an indexer.
type Config struct {
	Store  respclient.Endpoint
	Memory int64  // the limit of the process, in bytes; 0 for none
	File   string // for the saved rows; "" for none
	// Note logs a failure that does not affect any command.
	Note func(text string)
}

// indexer is the state that the intake, the workers and the requests share.
type indexer struct {
	store   store
	budget  control.Budget
	file    *rowFile
	shelf   *shelfFile
	recent  recentDocuments
	replies replyMemory
	cursors cursorTable
	began   time.Time
	note    func(text string)
	// largePut has an element while a worker indexes a large document and accounts for it. So the rows exceed their
	// budget by one such row, and not by one for each index.
	largePut  chan struct{}
	scanCores scanCores
	// searchRows is replaced by tests, which need a query that blocks or panics.
	searchRows func(*engine.Index, *engine.Query, int64, func() error, func(int64) error) (*engine.Result, error)

	cutWanted  signal
	holdWanted signal
	workers    sync.WaitGroup
	mu         struct {
		sync.Mutex
		indexes map[string]*index // by name
		// logged has the indexes whose prefixes the store logs: those with a valid definition, and the retired ones.
		// The slice is replaced, and never modified.
		logged []*index
		// demand counts the searches in progress, by the name of their index.
		demand     map[string]int
		behind     map[*request]*index // see noteBehind
		unsaved    bool                // the rows have changed since they were saved
		compacting bool                // a worker is copying its rows

		nextCut    uint64        // the number of the first cut that is not requested yet
		definedAt  uint64        // indexes is as new as the cut with this number
		cutArrived chan struct{} // closed and replaced when definedAt rises
		storeErr   error         // why the last request for a cut has failed
		intakeAt   time.Time     // when it returned
	}
}

// signal wakes one goroutine. Calls that it has not seen yet count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) lower() {
	select {
	case <-s:
	default:
	}
}

// Run answers the commands that arrive on a link, until ctx ends or the router closes the link. Then it saves the
// rows. It sets the memory limit and the priority of the whole process.
func Run(ctx context.Context, link *indexerlink.Child, c Config) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	budget := control.NewBudget(c.Memory)
	restrainProcess(ctx, budget)
	s := newIndexer(newStoreClient(ctx, c.Store, budget), budget, newRowFile(c.File), c.Note)
	var err error
	s.shelf, err = newShelf(c.File)
	if err != nil {
		s.note(fmt.Sprintf("the indexes keep all their values in memory: %v", err))
	}
	defer s.shelf.close()
	s.run(ctx, link, cancel)
}

func newIndexer(st store, budget control.Budget, file *rowFile, note func(string)) *indexer {
	s := &indexer{store: st, budget: budget, file: file, note: note, began: time.Now(), cutWanted: newSignal()}
	s.shelf = &shelfFile{}
	s.searchRows = (*engine.Index).Search
	s.recent.generationBytes = budget.Recent
	s.replies.sharedLimit = budget.Replies
	s.replies.shelfLimit = maxShelvedReply
	s.replies.large = make(chan struct{}, 1)
	s.largePut = make(chan struct{}, 1)
	s.scanCores = newScanCores()
	s.mu.indexes = map[string]*index{}
	s.cursors.byIndex = map[string]map[int64]*cursor{}
	s.mu.demand = map[string]int{}
	s.mu.behind = map[*request]*index{}
	s.holdWanted = newSignal()
	s.mu.nextCut = 1
	s.mu.cutArrived = make(chan struct{})
	s.mu.intakeAt = s.began
	return s
}

// run calls cancel, which must end ctx, when the link fails.
func (s *indexer) run(ctx context.Context, link *indexerlink.Child, cancel func()) {
	context.AfterFunc(ctx, func() { _ = link.Close() })
	var tasks sync.WaitGroup
	tasks.Go(func() { s.reportStatus(ctx, link) })
	tasks.Go(func() { s.requestHolds(ctx, link) })
	tasks.Go(func() { s.runIntake(ctx) })
	tasks.Go(func() { s.keepHouse(ctx) })
	tasks.Go(func() { s.keepRowFile(ctx) })
	_ = link.Serve(func(call *indexerlink.Call) { // the router knows why the link has ended
		tasks.Go(func() { s.answer(call) })
	})
	cancel()
	tasks.Wait()
	s.workers.Wait()
	s.shelf.allowReadAhead() // the router waits only briefly for this save
	s.saveRows(context.WithoutCancel(ctx), 0)
}

// keepHouse releases what is unused, and lets each worker do its periodic work.
func (s *indexer) keepHouse(ctx context.Context) {
	for respclient.Sleep(ctx, time.Second) == nil {
		s.mu.Lock()
		s.discardRetiredLocked()
		for _, x := range s.mu.logged {
			x.wake.raise()
		}
		idle := len(s.mu.demand) == 0
		s.mu.Unlock()
		if idle {
			s.recent.rotate()
		}
		s.yieldDisk()
		s.shelf.trim()
	}
}

// readClock returns the time for package control, in milliseconds.
func (s *indexer) readClock() int64 { return time.Since(s.began).Milliseconds() }
