package search

import (
	"errors"
	"sync/atomic"
)

var (
	errReplyTooLarge  = errors.New("ERR this page is too large for --search-memory: use a smaller LIMIT, or RETURN fewer fields")
	errSearchTooLarge = errors.New("ERR this search is too large for --search-memory: use a smaller LIMIT or K, or fewer terms and patterns")
	// errCrowded means that a request must wait for its turn to hold a large reply.
	errCrowded = errors.New("the memory for replies is in use")
)

// replyMemory bounds the evaluations and replies of requests. They share a small amount, and one request at a
// time may hold more. That request never waits for memory, so there is no deadlock.
type replyMemory struct {
	sharedLimit int64
	shared      atomic.Int64
	large       chan struct{} // has an element while a request holds a large reply
}

// allowance is the memory of one request.
type allowance struct {
	memory *replyMemory
	limit  int64
	bytes  int64 // counted in memory.shared, unless large is set
	large  bool
}

// resize sets the bytes that the request holds. It returns errReplyTooLarge or errCrowded if it can't.
func (a *allowance) resize(bytes int64) error {
	if bytes > a.limit {
		return errReplyTooLarge
	}
	if !a.large {
		growth := bytes - a.bytes
		total := a.memory.shared.Add(growth)
		if growth > 0 && total > a.memory.sharedLimit {
			a.memory.shared.Add(-growth)
			select {
			case a.memory.large <- struct{}{}:
				a.becomeLarge()
			default:
				return errCrowded
			}
		}
	}
	a.bytes = bytes
	return nil
}

// limitMemory sets the most that the request may hold.
func (r *request) limitMemory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.memory.limit = r.budget.LargeReply(r.sumRowsLocked())
}

// awaitTurn waits until the request may hold a large amount. It must have no view, for which the request before it
// might wait.
func (r *request) awaitTurn() error {
	if err := r.acquire(r.replies.large); err != nil {
		return err
	}
	r.memory.becomeLarge()
	return nil
}

// becomeLarge must follow a send on memory.large.
func (a *allowance) becomeLarge() {
	a.memory.shared.Add(-a.bytes)
	a.large = true
}

func (a *allowance) release() {
	if a.large {
		<-a.memory.large
	} else {
		a.memory.shared.Add(-a.bytes)
	}
	a.bytes = 0
	a.large = false
}
