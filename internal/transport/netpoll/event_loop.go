package netpoll

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// Handler processes the events of one socket. The event loop's goroutine calls its methods.
type Handler interface {
	// Gather reads the socket, and appends the resulting core inputs to the batch. It is called when the
	// socket is readable, when it was closed, and after Again. Unless the socket has priority, it may
	// leave it unread only after Again.
	Gather(t *Batch)
	// NextAction is called after the step that consumed Gather's inputs, and after each Wake.
	NextAction() Action
}

// Writer receives the result of a write that it added to a WriteBatch.
type Writer interface {
	// OnWritten reports how many bytes the socket accepted, possibly none.
	OnWritten(n int, err error)
}

// MaxVector is the most buffers that one Socket.TryWriteVector takes.
const MaxVector = 16

// Action is what a Handler wants the event loop to do next.
type Action uint8

const (
	Read  Action = iota // call Gather when the socket is readable
	Again               // call Gather in the next iteration, readable or not
	Wait                // stop reading until Wake (backpressure)
	End                 // the handler has closed its socket
)

const (
	// readBytes is the most that one Batch.Read reads.
	readBytes = 64 << 10
	// batchBytes limits the bytes read per iteration, to keep iterations short.
	batchBytes = 4 * readBytes
)

// Batch collects the inputs for one step of the core.
type Batch struct {
	Inputs    []step.Input
	buf       [batchBytes]byte
	used      int
	plaintext []byte // data decrypted from TLS sockets
}

// Read returns the data received on s. The bytes are valid until the step ends.
func (t *Batch) Read(s *Socket) ([]byte, error) {
	b, err := s.prefetched, s.prefetchErr
	if b == nil {
		var n int
		n, err = s.readRaw(t.buf[t.used : t.used+readBytes])
		b = t.buf[t.used : t.used+n : t.used+n]
		t.used += n
	}
	s.prefetched, s.prefetchErr, s.size = nil, nil, len(b)
	return t.decrypt(s, b, err)
}

// batchInputs is the number of inputs at which a batch takes no more sockets.
const batchInputs = 1024

func (t *Batch) full() bool { return t.used+readBytes > batchBytes || len(t.Inputs) >= batchInputs }

func (t *Batch) reset() {
	if cap(t.Inputs) > 16*batchInputs { // a single handler added that many
		t.Inputs = nil
	}
	clear(t.Inputs) // drop references to other buffers
	if cap(t.plaintext) > 2*batchBytes {
		t.plaintext = nil
	}
	t.Inputs, t.used, t.plaintext = t.Inputs[:0], 0, t.plaintext[:0]
}

// Loop is an event loop for many sockets. Create it with New, call Run in a goroutine, and Close it after
// its sockets are closed.
type Loop struct {
	poller
	asleep  atomic.Bool // the loop may be blocked in wait, and needs wakeUp
	closing atomic.Bool

	takesWrites bool // see TakeOverWrites
	writesTaken atomic.Int64
	tasks       tasks

	// Only the loop's goroutine accesses these.
	priorityQueue []*Socket // ready sockets that are served first
	queue         []*Socket // other ready sockets, oldest first
	gathered      []*Socket // gathered in this iteration

	mu struct {
		sync.Mutex
		woken  []*Socket // need a NextAction call
		closed []*Socket // need a Gather call

		writes         []batchedWrite // handed over to the loop
		loneWritesLeft int            // see maxLoneWrites
	}
}

// New returns a loop without sockets.
func New() (*Loop, error) {
	l := new(Loop)
	return l, l.open()
}

// Run runs the event loop until Close. It calls submit once per iteration, with all its inputs. It does not
// wait for a task that blocks.
func (l *Loop) Run(submit func([]step.Input)) {
	t, closed := new(Batch), make(chan struct{})
	l.tasks.resume = func() { l.iterate(t, submit, closed) }
	go l.tasks.resume()
	<-closed
}

// iterate runs the loop until Close, which it reports through closed, or until another goroutine takes over.
func (l *Loop) iterate(t *Batch, submit func([]step.Input), closed chan<- struct{}) {
	var spare []batchedWrite
	for {
		l.poll()
		closing := l.closing.Load() // read first, so that no write is left behind
		spare = l.writeTaken(spare)
		if closing {
			l.mu.Lock()
			l.release()
			l.mu.Unlock()
			close(closed)
			return
		}
		l.fillBatch(t)
		lightLoad := len(t.Inputs) <= maxTaskInputs && len(l.queue) == 0
		if lightLoad {
			l.tasks.startAccepting()
		}
		if len(t.Inputs) > 0 {
			submit(t.Inputs)
		}
		t.reset()
		spare = l.writeTaken(spare)
		l.runActions()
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

// poll queues the readable sockets. It blocks if there is nothing to do.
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
	return len(l.mu.woken)+len(l.mu.closed)+len(l.mu.writes) > 0 || l.closing.Load()
}

// enqueue schedules a Gather call for s.
func (l *Loop) enqueue(s *Socket) {
	if s.queued || s.handler == nil {
		return
	}
	s.queued = true
	if s.priority {
		l.priorityQueue = append(l.priorityQueue, s)
	} else {
		l.queue = append(l.queue, s)
	}
}

// fillBatch fills the batch. Sockets that do not fit go first in the next iteration.
func (l *Loop) fillBatch(t *Batch) {
	l.mu.Lock()
	for _, s := range l.mu.closed {
		s.sawClose = true
		l.enqueue(s)
	}
	clear(l.mu.closed)
	l.mu.closed = l.mu.closed[:0]
	l.mu.Unlock()
	l.priorityQueue = l.gatherFrom(l.priorityQueue, t)
	l.readAhead(t)
	l.queue = l.gatherFrom(l.queue, t)
}

func (l *Loop) gatherFrom(queue []*Socket, t *Batch) (rest []*Socket) {
	n := 0
	for ; n < len(queue) && (!t.full() || queue[n].prefetched != nil); n++ {
		s := queue[n]
		s.queued, s.readable = false, false
		waits := s.action == Wait && !s.sawClose
		if s.handler == nil || waits {
			continue // it chose End or Wait while queued
		}
		before := len(t.Inputs)
		s.handler.Gather(t)
		if s.prefetched != nil { // the next batch would overwrite it with another socket's data
			panic("netpoll: a handler has left the data that was read ahead")
		}
		s.inputs = len(t.Inputs) - before
		l.gathered = append(l.gathered, s)
	}
	rest = queue[:copy(queue, queue[n:])]
	clear(queue[len(rest):])
	return rest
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
		s.action = s.handler.NextAction()
		if s.action != Read {
			s.readable = false // it may be queued already, and nothing must be read ahead for it
		}
		switch s.action {
		case Read:
			s.watch(true)
		case Again:
			l.enqueue(s) // epoll events in the meantime change nothing
		case Wait:
			s.watch(false)
		case End:
			s.watch(false)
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
		l.enqueue(s)
	}
}

// loopState is the event loop's state for one socket. loop does not change, nor does priority after Serve;
// only the loop's goroutine accesses the fields after them.
type loopState struct {
	writesInPlace atomic.Bool // see StopHandover
	newHandler    Handler     // on its way from Serve to the loop; guarded by loop.mu

	loop        *Loop
	priority    bool
	handler     Handler
	action      Action // the handler's latest
	queued      bool
	sawClose    bool   // the socket is closed, so Gather is due even after Wait
	watched     bool   // registered for read events
	readable    bool   // epoll reported it readable, and the handler will read it
	prefetched  []byte // read ahead for Batch.Read; nil if nothing was
	prefetchErr error  // error that follows prefetched
	size        int    // bytes in the last read
	inputs      int    // inputs from the last Gather
}

// Serve starts calling m for the socket's events. Priority sockets are served before the others in each
// iteration, and their writes are never handed over. Wake and Close may be called before or during Serve.
func (s *Socket) Serve(m Handler, priority bool) {
	if priority {
		s.writesInPlace.Store(true)
	}
	s.loop.mu.Lock()
	s.newHandler, s.priority = m, priority
	s.loop.mu.Unlock()
	s.Wake()
}

// Wake schedules a call to the handler's NextAction. It does not block.
func (s *Socket) Wake() {
	l := s.loop
	l.mu.Lock()
	l.mu.woken = append(l.mu.woken, s)
	l.mu.Unlock()
	l.wake()
}

// notifyClosed schedules a call to the handler's Gather, whose read will fail.
func (s *Socket) notifyClosed() {
	l := s.loop
	l.mu.Lock()
	l.mu.closed = append(l.mu.closed, s)
	l.mu.Unlock()
	l.wake()
}
