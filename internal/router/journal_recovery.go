package router

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/journal"
)

const (
	// minReopenDelay is the delay after the first attempt to reopen a failed journal. It doubles up to
	// maxReopenDelay.
	minReopenDelay = 50 * time.Millisecond
	maxReopenDelay = 5 * time.Second
)

// journalRecovery reopens a failed journal.
type journalRecovery struct {
	*base
	loadCore    func(*journal.Journal) (core, error)
	replaceCore func(core, *journal.Journal)
	reopening   sync.WaitGroup // tracks reopenJournal
	failure     error          // of the journal, while it is being reopened; guarded by Router.mu
}

// handleJournalFailure lets the core serve the requests that need no journal, and reopens the journal in
// the background. A router that has never served fails instead, and Start returns the error.
func (r *Router) handleJournalFailure(j *journal.Journal, err error) {
	r.stepFrom(j, 0, []step.Input{{Kind: step.InJournalFailed}})
	if r.cfg.Leadership != nil {
		// Another router takes over at once, and a restart recovers the state on disk.
		r.fatal.set(err)
		return
	}
	r.mu.Lock()
	served := r.mu.serving
	recoverable := served && r.canStepLocked() && r.mu.journal == j
	if recoverable {
		r.recovery.failure = err
		r.recovery.reopening.Add(1)
	}
	r.mu.Unlock()
	switch {
	case recoverable:
		r.log.Error("the journal failed: writes are refused until it is reopened", zap.Error(err))
		go r.recovery.reopenJournal(j)
	case !served:
		r.fatal.set(err)
	}
}

// reopenJournal retries opening the journal with exponential backoff, then installs a new core.
func (rec *journalRecovery) reopenJournal(failed *journal.Journal) {
	defer rec.reopening.Done()
	began := time.Now()
	for delay := minReopenDelay; ; delay = min(2*delay, maxReopenDelay) {
		core, next, err := rec.tryReopen(failed)
		if err == nil {
			rec.replaceCore(core, next)
			rec.log.Info("the journal was reopened", zap.Duration("after", time.Since(began)))
			return
		}
		if errors.Is(err, journal.ErrReopenLimit) {
			rec.fatal.set(err)
			return
		}
		failed = next
		rec.log.Warn("reopening the journal failed; will retry", zap.Error(err))
		rec.coreLock.Lock()
		rec.failure = err
		rec.coreLock.Unlock()
		if !rec.sleep(delay) {
			return
		}
	}
}

// tryReopen returns the reopened journal and a core restored from it. On error it returns the journal that
// failed last, for the next attempt.
func (rec *journalRecovery) tryReopen(failed *journal.Journal) (core, *journal.Journal, error) {
	j, err := failed.Reopen()
	if err != nil {
		return nil, failed, err
	}
	core, err := rec.loadCore(j)
	if err != nil {
		j.CloseUnstarted(err)
		return nil, j, err
	}
	return core, j, nil
}

// replaceCore replaces the core whose journal failed with one restored from the reopened journal, as after
// a restart. Servers start new sessions; clients keep their connections.
func (r *Router) replaceCore(next core, j *journal.Journal) {
	replies, start := deferredPool.Get().(*deferredWork), deferredPool.Get().(*deferredWork)
	r.mu.Lock()
	if !r.canStepLocked() { // stopped or abandoned in the meantime
		r.mu.journal = j // so that TurnOff closes it
		r.mu.Unlock()
		return
	}
	r.mu.effects.Reset()
	next.Inherit(r.mu.core.Retire(r.clock.read(), &r.mu.effects))
	r.applyEffectsLocked(replies)
	for _, l := range r.servers.links {
		replies.closes = append(replies.closes, linkClose{link: l, reason: "the router is restarting from its reopened journal"})
	}
	r.mu.core, r.mu.journal, r.recovery.failure = next, j, nil
	r.mu.effects.Reset()
	r.startCoreLocked(next)
	r.applyEffectsLocked(start)
	r.mu.Unlock()
	if port := r.front.port.Load(); port != nil {
		port.ReplaceStore(j)
	}
	r.startJournal(j)
	r.runDeferred(replies)
	r.runDeferred(start)
}

// awaitRecovery waits for reopenJournal to return. It returns false on timeout, which means that the disk
// hangs.
func (rec *journalRecovery) awaitRecovery() bool {
	ended := make(chan struct{})
	go func() { rec.reopening.Wait(); close(ended) }()
	select {
	case <-ended:
		return true
	case <-time.After(drainTimeout):
		return false
	}
}

func (r *Router) currentJournal() *journal.Journal {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.journal
}

// journalErr returns why the journal accepts no writes, or nil while it works.
func (rec *journalRecovery) journalErr() error {
	rec.coreLock.Lock()
	defer rec.coreLock.Unlock()
	if rec.failure == nil {
		return nil
	}
	return fmt.Errorf("the journal failed and will be reopened when its disk recovers; reads that do not need it are served, writes get BUSY: %w", rec.failure)
}
