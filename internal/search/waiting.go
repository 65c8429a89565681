package search

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	// waitTick is the unit in which a request counts its waiting. A stall of this process counts as one tick.
	waitTick = 100 * time.Millisecond
	// obstacleTimeout is how long a request waits for an incomplete index or a failing store. It exceeds the pause
	// or disk stall of 3 s that must cause no error.
	obstacleTimeout = 5 * time.Second
	// maxWait limits the waiting for any cause. It outlasts another request's query.
	maxWait = maxQueryTime + 10*time.Second
)

var (
	//lint:ignore ST1005 clients match this text
	errUnknownIndex = errors.New(indexerlink.UnknownIndex)
	errOverloaded   = errors.New("BUSY the indexer can't keep up with the writes and queries, or the store does not respond; " +
		"try again, or let searches slow down heavy writers with --search-holds-writers")
	errClientGone = errors.New("ERR the command was canceled")
	// errDropped makes a request look for its index again.
	errDropped = errors.New("the index was dropped")
)

// waiter is a request that waits for the rows of an index.
type waiter struct {
	ticket   uint64 // see control.Tracker.Serves
	admitted chan admission
}

// admission has a view or an error.
type admission struct {
	view view
	err  error
}

// view is a read lock on rows that equal a cut.
type view struct {
	x   *index
	now int64 // of the cut
}

func (v view) close() { v.x.rowsMu.RUnlock() }

func (x *index) dismissWaitersLocked(cause error) {
	for _, w := range x.waiters {
		w.admitted <- admission{err: cause}
	}
	x.waiters = nil
}

// addDemand makes the cuts usable for searches of an index, until the returned function is called.
func (r *request) addDemand(name string) (remove func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.demand[name]++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.noteCaughtUpLocked()
		r.mu.demand[name]--
		if r.mu.demand[name] == 0 {
			delete(r.mu.demand, name)
		}
	}
}

// awaitCut requests a cut, and waits until the definitions are as new. It returns the cut's number.
func (r *request) awaitCut() (ticket uint64, err error) {
	r.mu.Lock()
	ticket = r.mu.nextCut
	r.mu.Unlock()
	r.cutWanted.raise()
	for {
		r.mu.Lock()
		arrived, definedAt := r.mu.cutArrived, r.mu.definedAt
		r.mu.Unlock()
		if definedAt >= ticket {
			return ticket, nil
		}
		if _, err := await(r, arrived, nil); err != nil {
			return 0, err
		}
	}
}

// findIndex returns the index that has a name after a new cut, if the user may use it.
func (r *request) findIndex(name string, absent error) (x *index, ticket uint64, err error) {
	if ticket, err = r.awaitCut(); err != nil {
		return nil, 0, err
	}
	r.mu.Lock()
	x = r.mu.indexes[name]
	r.mu.Unlock()
	if x == nil {
		return nil, 0, absent
	}
	return x, ticket, r.authorize(x.listPrefixes())
}

// openView returns the rows of an index, as of a cut that is requested after the call. The caller must have added
// its demand.
func (r *request) openView(name string, absent error) (view, error) {
	for {
		x, ticket, err := r.findIndex(name, absent)
		if err != nil {
			return view{}, err
		}
		v, err := r.awaitRows(x, ticket)
		if !errors.Is(err, errDropped) {
			return v, err
		}
	}
}

func (r *request) awaitRows(x *index, ticket uint64) (view, error) {
	w := &waiter{ticket: ticket, admitted: make(chan admission, 1)}
	if err := r.enqueue(x, w); err != nil {
		return view{}, err
	}
	r.noteBehind(x)
	a, err := await(r, w.admitted, x)
	if err == nil {
		return a.view, a.err
	}
	r.mu.Lock()
	x.waiters = slices.DeleteFunc(x.waiters, func(other *waiter) bool { return other == w })
	r.mu.Unlock()
	select {
	case a := <-w.admitted: // the worker was faster
		return a.view, a.err
	default:
		return view{}, err
	}
}

func (r *request) enqueue(x *index, w *waiter) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case x.isRetired():
		return errDropped
	case x.invalid != nil:
		return x.invalid
	case x.tracker.Phase() == control.Freed:
		return r.describeShortage()
	}
	x.waiters = append(x.waiters, w)
	x.wake.raise()
	return nil
}

// await receives from a channel, unless the request's client leaves or its time runs out. x is the index on which
// the channel depends, or nil.
func await[T any](r *request, ready <-chan T, x *index) (value T, err error) {
	for err == nil {
		select {
		case value = <-ready:
			return value, nil
		case <-r.ticker.C:
			err = r.countTick(r.findObstacle(x))
			r.noteBehind(x)
		case <-r.call.Context.Done():
			err = errClientGone
		}
	}
	return value, err
}

// acquire is like await, for a place in a channel that limits concurrency.
func (r *request) acquire(places chan<- struct{}) (err error) {
	for err == nil {
		select {
		case places <- struct{}{}:
			return nil
		case <-r.ticker.C:
			err = r.countTick(nil)
		case <-r.call.Context.Done():
			err = errClientGone
		}
	}
	return err
}

// pauseAfter waits before the request repeats an operation that the store has failed. It returns an error if the
// request gives up instead.
func (r *request) pauseAfter(cause error) error {
	select {
	case <-r.ticker.C:
		return r.countTick(describeStoreError(cause))
	case <-r.call.Context.Done():
		return errClientGone
	}
}

// countTick returns an error if the request has waited for too long. obstacle is nil if things are merely slow.
func (r *request) countTick(obstacle error) error {
	r.waited += waitTick
	if obstacle != nil {
		r.obstructed += waitTick
	}
	switch {
	case obstacle != nil && r.obstructed >= obstacleTimeout:
		return obstacle
	case r.waited >= maxWait:
		return errOverloaded
	}
	return nil
}

// resetTimeouts lets a request that has made progress wait anew.
func (r *request) resetTimeouts() {
	r.waited = 0
	r.obstructed = 0
}

// findObstacle returns what keeps a request from a cut, or from the rows of x if that is not nil.
func (r *request) findObstacle(x *index) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.mu.storeErr != nil:
		return describeStoreError(r.mu.storeErr)
	case x == nil:
		return nil
	case x.failure != nil:
		return describeStoreError(x.failure)
	case x.tracker.Phase() != control.Following:
		return fmt.Errorf("LOADING the index is being built (%d%%); try again", int(100*x.progress))
	}
	return nil
}

// describeStoreError returns the error reply for a failed read. The store's own reply is passed on as it is.
func describeStoreError(err error) error {
	if refusal, ok := errors.AsType[respcodec.Refusal](err); ok {
		return refusal
	}
	if failure, ok := errors.AsType[*documentFailure](err); ok {
		return failure
	}
	return fmt.Errorf("LOADING the indexer can't reach the store; try again: %w", err)
}
