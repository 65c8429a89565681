package client

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/semaphore"
)

const (
	opOverhead = 128 // bytes charged per op on top of its key and value

	// A batch fits in the socket buffers, so writing it completes even while the router is blocked until
	// its replies are read. An op that exceeds maxBatchBytes is sent in a batch of its own.
	maxBatchBytes = 48 << 10
	maxBatchOps   = 256
)

// States of an op. The goroutine that moves an op out of opQueued owns it.
const (
	opQueued int32 = iota
	opDequeued
	opCanceled
)

// op is a command that is queued or in flight.
type op struct {
	cmd    redis.Cmder
	write  bool
	weight int64
	state  atomic.Int32
	done   func(error) // called once, on the client's goroutine; on nil, the reply is in cmd
}

// queue is the FIFO of commands waiting to be sent. Its byte limit provides backpressure.
//
// Invariants: the semaphore holds the weights of all ops that were pushed and not yet released. The queue
// is empty while it is closed by close.
type queue struct {
	capacity *semaphore.Weighted
	limit    int64
	wake     chan struct{} // capacity 1; signals that ops may be queued

	mu struct {
		sync.Mutex
		ops      []*op // ops[head:] are queued
		head     int
		err      error // returned to pushes; nil while the queue is open
		shutDown bool  // closed permanently
	}
}

func newQueue(limit int64) *queue {
	q := &queue{capacity: semaphore.NewWeighted(limit), limit: limit, wake: make(chan struct{}, 1)}
	q.mu.err = ErrOff
	return q
}

// push appends o without blocking. It returns ErrFull if there is no capacity.
func (q *queue) push(o *op) error {
	o.weight = min(o.weight, q.limit)
	if err := q.closedErr(); err != nil {
		return err
	}
	if !q.capacity.TryAcquire(o.weight) {
		return ErrFull
	}
	return q.append(o)
}

// pushWait appends o, blocking until there is capacity.
func (q *queue) pushWait(ctx context.Context, o *op) error {
	o.weight = min(o.weight, q.limit)
	if err := q.closedErr(); err != nil {
		return err
	}
	if err := q.capacity.Acquire(ctx, o.weight); err != nil {
		return canceled(err)
	}
	return q.append(o)
}

func (q *queue) closedErr() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.err
}

func (q *queue) append(o *op) error {
	q.mu.Lock()
	cause := q.mu.err
	if cause == nil {
		q.mu.ops = append(q.mu.ops, o)
	}
	q.mu.Unlock()
	if cause != nil {
		q.capacity.Release(o.weight)
		return cause
	}
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return nil
}

// popBatch appends the next batch to dst, skipping canceled ops.
func (q *queue) popBatch(dst []*op) []*op {
	q.mu.Lock()
	defer q.mu.Unlock()
	bytes, n := int64(0), 0
	for ; q.mu.head+n < len(q.mu.ops) && len(dst) < maxBatchOps; n++ {
		o := q.mu.ops[q.mu.head+n]
		if len(dst) > 0 && bytes+o.weight > maxBatchBytes {
			break
		}
		if !o.state.CompareAndSwap(opQueued, opDequeued) {
			q.capacity.Release(o.weight)
			continue
		}
		dst, bytes = append(dst, o), bytes+o.weight
	}
	q.drop(n)
	return dst
}

// drop removes the first n ops, in amortized constant time per op. The caller must hold q.mu.
func (q *queue) drop(n int) {
	clear(q.mu.ops[q.mu.head : q.mu.head+n])
	q.mu.head += n
	if q.mu.head*2 < len(q.mu.ops) {
		return
	}
	rest := copy(q.mu.ops, q.mu.ops[q.mu.head:])
	clear(q.mu.ops[rest:])
	q.mu.ops, q.mu.head = q.mu.ops[:rest], 0
}

// finish releases the capacity of a dequeued op and reports its outcome.
func (q *queue) finish(o *op, err error) {
	q.capacity.Release(o.weight)
	o.done(err)
}

// open makes the queue accept ops, unless it has been shut down.
func (q *queue) open() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mu.shutDown {
		q.mu.err = nil
	}
}

// close makes further pushes fail with cause, and returns the ops that were still queued.
func (q *queue) close(cause error) []*op {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mu.shutDown {
		q.mu.err = cause
	}
	unsent := q.mu.ops[q.mu.head:]
	q.mu.ops, q.mu.head = nil, 0
	return unsent
}

// shutdown rejects further pushes permanently. Ops that are already queued remain, to be sent.
func (q *queue) shutdown() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.err, q.mu.shutDown = ErrOff, true
}
