package search

import (
	"context"
	"errors"
	"time"

	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// maxQueryTime limits the option TIMEOUT. While a query is evaluated, its index can't apply changes.
const maxQueryTime = 30 * time.Second

// search answers FT.SEARCH.
func (r *request) search(name string, args []string) ([]byte, error) {
	defer r.addDemand(name)()
	p, err := r.findPage(name, func(v view, previous *resultPage) (*resultPage, error) {
		return r.evaluateSearch(v, args, previous)
	})
	if err != nil {
		return nil, err
	}
	return nil, r.writePage(p)
}

// evaluator runs a query on the rows of a view, and returns its hits, or nil if it is complete without a page. It
// takes documents from the previous attempt, which may be nil, and from the recent ones. The latter must happen under
// the lock, before the next change replaces them.
type evaluator func(v view, previous *resultPage) (*resultPage, error)

// findPage evaluates a query at new cuts, until it has read all hits of one cut in their versions.
func (r *request) findPage(name string, evaluate evaluator) (*resultPage, error) {
	var previous *resultPage
	for began := time.Now(); time.Since(began) < maxWait; {
		p, err := r.evaluateAtCut(name, evaluate, previous)
		if p != nil {
			err = r.loadDocuments(p)
		}
		switch {
		case errors.Is(err, errCrowded):
			if err := r.awaitTurn(); err != nil {
				return nil, err
			}
		case errors.Is(err, errOutdated):
			r.readNeighbors(p)
			previous = p
		default:
			return p, err
		}
	}
	return nil, errOverloaded
}

// getMaxReply returns the most that the request may have of its reply on the heap, and so the limit of one hit.
func (r *request) getMaxReply() int { return int(min(r.memory.limit, maxShelvedReply)) }

func (r *request) evaluateAtCut(name string, evaluate evaluator, previous *resultPage) (*resultPage, error) {
	v, err := r.openView(name, errors.New(name+indexerlink.NoSuchIndexSuffix))
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.x.rows.CheckComplete(v.now); err != nil {
		return nil, err
	}
	if err := r.acquire(v.x.evaluations); err != nil {
		return nil, err
	}
	defer func() { <-v.x.evaluations }()
	return evaluate(v, previous)
}

// evaluateSearch is the evaluator of FT.SEARCH.
func (r *request) evaluateSearch(v view, args []string, previous *resultPage) (*resultPage, error) {
	q, err := engine.ParseQuery(v.x.definition, args)
	if err != nil {
		return nil, err
	}
	var result *engine.Result
	timer, err := r.runWithinLimits(q, func(stop func() error, reserve func(int64) error) (err error) {
		result, err = r.searchRows(v.x.rows, q.WithMargin(chooseMargin(previous)), v.now, stop, reserve)
		return err
	})
	if errors.Is(err, errReplyTooLarge) {
		return nil, errSearchTooLarge
	}
	if err != nil {
		return nil, err
	}
	p := newResultPage(result, v, timer)
	if p.NeedsDocuments() {
		r.recallDocuments(p, previous)
	}
	return p, nil
}

// engineCall calls the engine with the limits of a request, which are valid only until it returns.
type engineCall func(stop func() error, reserve func(bytes int64) error) error

// runWithinLimits limits the time, the memory and the cores of a query's evaluation, and returns its paused timer. It
// returns errCrowded if the query needs more memory than the other requests leave.
func (r *request) runWithinLimits(q *engine.Query, run engineCall) (*queryTimer, error) {
	r.limitMemory()
	held := r.memory.bytes // by the previous attempt, whose page the new one replaces
	timer := newQueryTimer(r.call.Context, q.TimeoutMillis())
	turn := scanTurn{cores: r.scanCores}
	defer turn.release()
	poll := func() error {
		if q.ComparesVectors() {
			turn.renew()
		}
		return timer.check()
	}
	timer.resume()
	err := run(poll, func(bytes int64) error { return r.memory.resize(max(held, bytes)) })
	timer.pause()
	if err != nil {
		_ = r.memory.resize(held) // frees what the evaluation has reserved
	}
	return timer, err
}

// queryTimer limits the time in which a query is evaluated and its hits are rendered. Waiting has its own limits.
type queryTimer struct {
	client   context.Context
	left     time.Duration // while it is paused
	deadline time.Time     // while it runs
}

// newQueryTimer returns a timer that is paused. millis is the argument of TIMEOUT, or 0.
func newQueryTimer(client context.Context, millis int64) *queryTimer {
	t := &queryTimer{client: client, left: indexerlink.QueryTimeout}
	if millis > 0 {
		t.left = time.Duration(min(millis, maxQueryTime.Milliseconds())) * time.Millisecond
	}
	return t
}

func (t *queryTimer) resume() { t.deadline = time.Now().Add(t.left) }
func (t *queryTimer) pause()  { t.left = time.Until(t.deadline) }

// check returns an error if the time is over or the client has left.
func (t *queryTimer) check() error {
	switch {
	case t.client.Err() != nil:
		return errClientGone
	case time.Now().After(t.deadline):
		return engine.ErrTimeout
	}
	return nil
}
