package netpoll

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// Loop is an event loop for many sockets. Create it with New, call Run in a goroutine, and Close it after
// its sockets are closed.
type Loop struct {
	poller
	asleep  atomic.Bool // the loop may be blocked in wait, and needs wakeUp
	closing atomic.Bool
	tasks   tasks

	// Only the loop's goroutine accesses these.
	batch         Batch
	writes        WriteBatch
	priorityQueue []*Socket // ready sockets that are served first
	queue         []*Socket // other ready sockets, oldest first
	gathered      []*Socket // gathered in this iteration

	mu struct {
		sync.Mutex
		woken  []*Socket // need a NextAction call
		closed []*Socket // need a turn
	}
}

// New returns a loop without sockets.
func New() (*Loop, error) {
	l := new(Loop)
	l.batch.maxInputs = batchInputs
	return l, l.open()
}

// Run runs the event loop until Close. It calls submit once per iteration, with all its inputs. It does not
// wait for a task that blocks.
func (l *Loop) Run(submit func([]step.Input)) {
	closed := make(chan struct{})
	l.tasks.resume = func() { l.iterate(submit, closed) }
	go l.tasks.resume()
	<-closed
}

// iterate runs the loop until Close, which it reports through closed, or until another goroutine takes over.
func (l *Loop) iterate(submit func([]step.Input), closed chan<- struct{}) {
	t := &l.batch
	for {
		l.poll()
		if l.closing.Load() {
			l.mu.Lock()
			l.release()
			l.mu.Unlock()
			close(closed)
			return
		}
		l.enqueueClosed()
		l.fillBatch(t)
		lightLoad := len(t.Inputs) <= maxTaskInputs && len(l.queue) == 0
		if lightLoad {
			l.tasks.startAccepting()
		}
		if len(t.Inputs) > 0 {
			submit(t.Inputs)
		}
		t.reset()
		l.runActions()
		l.writes.Write()
		replaced := l.tasks.runAccepted()
		if replaced {
			return
		}
	}
}

// Close makes Run return.
func (l *Loop) Close() {
	l.closing.Store(true)
	l.wake()
}

func (l *Loop) wake() {
	if l.asleep.Swap(false) {
		l.mu.Lock() // Run may be releasing the poller
		l.wakeUp()
		l.mu.Unlock()
	}
}

// poll queues the sockets that have events. It blocks if there is nothing to do.
func (l *Loop) poll() {
	idle := len(l.queue)+len(l.priorityQueue) == 0
	if idle {
		l.asleep.Store(true) // set before the check, so that no wake-up is lost
		if l.hasPending() {
			idle = false
		}
	}
	l.wait(idle)
	l.asleep.Store(false)
}

func (l *Loop) hasPending() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.woken)+len(l.mu.closed) > 0 || l.closing.Load()
}

// enqueue schedules a turn for s. If it has one already, the poller reports the event again afterwards. So a
// handler that keeps choosing Again is not read.
func (l *Loop) enqueue(s *Socket, reported event) {
	if s.queued || s.handler == nil {
		return
	}
	s.queued, s.reported = true, reported
	if s.priority {
		l.priorityQueue = append(l.priorityQueue, s)
	} else {
		l.queue = append(l.queue, s)
	}
}

// enqueueClosed schedules a turn for each socket that was closed.
func (l *Loop) enqueueClosed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.mu.closed {
		s.sawClose = true
		l.enqueue(s, readable)
		s.reported = readable // also if it was queued already: the poller will not report it
	}
	clear(l.mu.closed)
	l.mu.closed = l.mu.closed[:0]
}

// runActions calls NextAction for the sockets that were gathered or woken, and applies the results.
func (l *Loop) runActions() {
	l.mu.Lock()
	for _, s := range l.mu.woken {
		l.adoptHandlerLocked(s)
	}
	l.gathered = append(l.gathered, l.mu.woken...)
	clear(l.mu.woken)
	l.mu.woken = l.mu.woken[:0]
	l.mu.Unlock()
	for _, s := range l.gathered {
		if s.handler == nil {
			continue // already ended
		}
		switch s.handler.NextAction(&l.writes) {
		case Read:
			s.watch(readable)
		case Again:
			l.enqueue(s, noEvent)
		case AwaitHangUp:
			s.watch(hungUp)
		case Wait:
			s.watch(noEvent)
		case End:
			s.watch(noEvent)
			s.handler = nil
		}
	}
	clear(l.gathered)
	l.gathered = l.gathered[:0]
}

// adoptHandlerLocked installs the handler from Serve, if one is waiting.
func (l *Loop) adoptHandlerLocked(s *Socket) {
	if s.newHandler == nil {
		return
	}
	s.handler, s.newHandler = s.newHandler, nil
	if s.sawClose { // there was no handler to tell
		l.enqueue(s, readable)
	}
}
