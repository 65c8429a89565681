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
	var previous *resultPage
	for began := time.Now(); time.Since(began) < maxWait; {
		p, err := r.evaluate(name, args, previous)
		if errors.Is(err, errCrowded) {
			if err := r.awaitTurn(); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		err = r.loadDocuments(p)
		if err == nil {
			return nil, r.writePage(p)
		}
		if !errors.Is(err, errOutdated) {
			return nil, err
		}
		r.readNeighbors(p)
		previous = p
	}
	return nil, errOverloaded
}

// getMaxReply returns the most that the request may have of its reply on the heap, and so the limit of one hit.
func (r *request) getMaxReply() int { return int(min(r.memory.limit, maxShelvedReply)) }

// evaluate runs the query at a new cut. It takes documents from the previous attempt, which may be nil, and from
// the recent ones. The latter happens under the lock, before the next change replaces them.
func (r *request) evaluate(name string, args []string, previous *resultPage) (*resultPage, error) {
	v, err := r.openView(name, errors.New(name+indexerlink.NoSuchIndexSuffix))
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := r.acquire(v.x.evaluations); err != nil {
		return nil, err
	}
	defer func() { <-v.x.evaluations }()
	q, err := engine.ParseQuery(v.x.definition, args)
	if err != nil {
		return nil, err
	}
	timer := newQueryTimer(r.call.Context, q.TimeoutMillis())
	result, err := r.searchWithinLimits(v, q.WithMargin(chooseMargin(previous)), timer)
	if err != nil {
		return nil, err
	}
	p := newResultPage(result, v, timer)
	if p.NeedsDocuments() {
		r.recallDocuments(p, previous)
	}
	return p, nil
}

// searchWithinLimits returns errCrowded if the query needs more memory than the other requests leave.
func (r *request) searchWithinLimits(v view, q *engine.Query, timer *queryTimer) (*engine.Result, error) {
	r.limitMemory()
	held := r.memory.bytes // by the previous attempt, whose page the new one replaces
	turn := scanTurn{cores: r.scanCores}
	defer turn.release()
	poll := func() error {
		if q.ComparesVectors() {
			turn.renew()
		}
		return timer.check()
	}
	timer.resume()
	result, err := r.searchRows(v.x.rows, q, v.now, poll, func(bytes int64) error {
		return r.memory.resize(max(held, bytes))
	})
	timer.pause()
	if err != nil {
		_ = r.memory.resize(held) // frees what the evaluation has reserved
	}
	if errors.Is(err, errReplyTooLarge) {
		return nil, errSearchTooLarge
	}
	return result, err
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
