package search

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// stallTimeout is how long a client may stop reading a reply for whose memory another request waits, as in the router.
const stallTimeout = time.Second

var (
	errReplyTooLarge  = errors.New("ERR this page is too large for --search-memory and the disk: use a smaller LIMIT, or RETURN fewer fields")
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
	// sender is the call of that request, while its client reads the reply.
	sender atomic.Pointer[indexerlink.Call]

	shelfLimit int64 // for one request
	shelved    atomic.Int64
	// shelvedCalls has a key for each *indexerlink.Call whose client reads a reply from the shelf.
	shelvedCalls sync.Map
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

// fitsHalfShare reports whether the requests would use at most half of the shared memory if this one held some bytes.
// Replies that could be on the shelf leave the other half to evaluations, which unread replies must not delay.
func (a *allowance) fitsHalfShare(bytes int64) bool {
	others := a.memory.shared.Load()
	if !a.large {
		others -= a.bytes
	}
	return others+bytes <= a.memory.sharedLimit/2
}

// leaveTurn moves a large request with some bytes back to the shared memory, if that has room.
func (a *allowance) leaveTurn(bytes int64) {
	if !a.large {
		return
	}
	if a.memory.shared.Add(bytes) > a.memory.sharedLimit {
		a.memory.shared.Add(-bytes)
		return
	}
	a.bytes = bytes
	a.large = false
	<-a.memory.large
}

// limitMemory sets the most that the request may hold.
func (r *request) limitMemory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.memory.limit = r.budget.LargeReply(r.sumRowsLocked())
}

// awaitTurn waits until the request may hold a large amount. It must have no view, for which the request before it
// might wait.
func (r *request) awaitTurn() (err error) {
	for err == nil {
		select {
		case r.replies.large <- struct{}{}:
			r.memory.becomeLarge()
			return nil
		case <-r.ticker.C:
			r.replies.abortStalledSender()
			err = r.countTick(nil)
		case <-r.call.Context.Done():
			err = errClientGone
		}
	}
	return err
}

func (m *replyMemory) abortStalledSender() {
	if call := m.sender.Load(); call != nil {
		call.AbortIfStalled(stallTimeout)
	}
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
