package netpoll

import (
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// Handler is who owns a socket. Its methods are called by the goroutine of the loop.
type Handler interface {
	// Gather reads the socket, and appends to the turn what that asks of the core. It is called when
	// the socket can be read, when it was closed, and after Again.
	Gather(t *Batch)
	// Settle follows the step that Gather's turn led to, and each Wake. It says what is next.
	Settle() Next
}

// Writer is told what became of a write that it left to a Burst.
type Writer interface {
	// Wrote tells how many bytes the socket took, which may be none.
	Wrote(n int, err error)
}

// Next is what a member wants of its loop.
type Next uint8

const (
	Read  Next = iota // Gather when there is something to read
	Again             // Gather in the next turn, whether there is or not
	Wait              // for a Wake: what arrives stays in the socket
	End               // nothing more: the member has closed its socket
)

const (
	// readBytes is the most that Turn.Read reads.
	readBytes = 64 << 10
	// turnBytes is what it reads in a turn, so that no turn takes long.
	turnBytes = 4 * readBytes
)

// Batch gathers what a step of the core gets.
type Batch struct {
	Inputs []step.Input
	buf    [turnBytes]byte
	used   int
	clear  []byte // what TLS made of it
}

// Read gives what has arrived at the socket. The bytes stay as they are until the step is over.
func (t *Batch) Read(s *Socket) ([]byte, error) {
	b, err := s.ahead, s.behind
	if b == nil {
		var n int
		n, err = s.receive(t.buf[t.used : t.used+readBytes])
		b = t.buf[t.used : t.used+n : t.used+n]
		t.used += n
	}
	s.ahead, s.behind, s.size = nil, nil, len(b)
	return t.open(s, b, err)
}

// turnInputs is after how many inputs of the core a turn takes no more members.
const turnInputs = 1024

func (t *Batch) full() bool { return t.used+readBytes > turnBytes || len(t.Inputs) >= turnInputs }

func (t *Batch) reset() {
	if cap(t.Inputs) > 16*turnInputs { // one member brought that many
		t.Inputs = nil
	}
	clear(t.Inputs) // it points into other buffers
	if cap(t.clear) > 2*turnBytes {
		t.clear = nil
	}
	t.Inputs, t.used, t.clear = t.Inputs[:0], 0, t.clear[:0]
}

// Loop serves sockets. Make one with New, have a goroutine Run it, and Close it when its sockets
// are closed.
type Loop struct {
	kernel
	asleep  atomic.Bool // the bell must be rung
	closing atomic.Bool

	// Of the goroutine that runs the loop.
	first []*Socket // have something to gather; before the others
	queue []*Socket // likewise, oldest first
	taken []*Socket // in this turn

	mu struct {
		sync.Mutex
		woken  []*Socket // to be settled
		closed []*Socket // to be gathered
	}
}

// New is a loop without sockets.
func New() (*Loop, error) {
	l := new(Loop)
	return l, l.open()
}

// Run serves until Close. It gives the core all inputs of a turn at once.
func (l *Loop) Run(submit func([]step.Input)) {
	t := new(Batch)
	for {
		l.poll()
		if l.closing.Load() {
			l.mu.Lock()
			l.release()
			l.mu.Unlock()
			return
		}
		l.gather(t)
		if len(t.Inputs) > 0 {
			submit(t.Inputs)
		}
		t.reset()
		l.settle()
	}
}

// Close ends Run.
func (l *Loop) Close() {
	l.closing.Store(true)
	l.ring()
}

func (l *Loop) ring() {
	if l.asleep.Swap(false) {
		l.mu.Lock() // the loop may end meanwhile
		l.wakeUp()
		l.mu.Unlock()
	}
}

// poll finds the sockets that can be read. It sleeps if there is nothing to do.
func (l *Loop) poll() {
	idle := len(l.queue)+len(l.first) == 0
	if idle {
		l.asleep.Store(true) // before looking, so that no news is missed
		if l.news() {
			idle = false
		}
	}
	l.wait(idle)
	l.asleep.Store(false)
}

func (l *Loop) news() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.woken)+len(l.mu.closed) > 0 || l.closing.Load()
}

// enqueue has a socket gathered.
func (l *Loop) enqueue(s *Socket) {
	if s.queued || s.member == nil {
		return
	}
	s.queued = true
	if s.first {
		l.first = append(l.first, s)
	} else {
		l.queue = append(l.queue, s)
	}
}

// gather fills a turn. Who finds no room is the first in the next.
func (l *Loop) gather(t *Batch) {
	l.mu.Lock()
	for _, s := range l.mu.closed {
		l.enqueue(s)
	}
	clear(l.mu.closed)
	l.mu.closed = l.mu.closed[:0]
	l.mu.Unlock()
	l.first = l.gatherFrom(l.first, t)
	l.readAhead(t)
	l.queue = l.gatherFrom(l.queue, t)
}

func (l *Loop) gatherFrom(queue []*Socket, t *Batch) (rest []*Socket) {
	n := 0
	for ; n < len(queue) && (!t.full() || queue[n].ahead != nil); n++ {
		s := queue[n]
		s.queued, s.told = false, false
		if s.member == nil {
			continue // it ended while it was queued
		}
		before := len(t.Inputs)
		s.member.Gather(t)
		s.inputs = len(t.Inputs) - before
		l.taken = append(l.taken, s)
	}
	rest = queue[:copy(queue, queue[n:])]
	clear(queue[len(rest):])
	return rest
}

// settle asks those that were in the turn, and those that were woken, what they want next.
func (l *Loop) settle() {
	l.mu.Lock()
	l.taken = append(l.taken, l.mu.woken...)
	clear(l.mu.woken)
	l.mu.woken = l.mu.woken[:0]
	l.mu.Unlock()
	for _, s := range l.taken {
		if s.member == nil {
			continue // it has ended
		}
		switch s.member.Settle() {
		case Read:
			s.watch(true)
		case Again:
			l.enqueue(s) // whatever the kernel tells of it meanwhile changes nothing
		case Wait:
			s.watch(false)
		case End:
			s.watch(false)
			s.member = nil
		}
	}
	clear(l.taken)
	l.taken = l.taken[:0]
}

// served is what the loop knows of a socket. But for loop and first, which do not change, it is of
// the goroutine that runs the loop.
type served struct {
	loop    *Loop
	member  Handler
	first   bool
	queued  bool
	watched bool   // for something to read
	told    bool   // the kernel has told of something to read, and the member will read it
	ahead   []byte // was read for Turn.Read; nil: nothing was
	behind  error  // came behind it
	size    int    // of the latest read, in bytes
	inputs  int    // that it asked of the core
}

// Serve has the loop call a member for its socket from now on. Those that are first come before
// the others in each turn.
func (s *Socket) Serve(m Handler, first bool) {
	s.member, s.first = m, first
	s.Wake()
}

// Wake has the member's Settle called. It does not block.
func (s *Socket) Wake() {
	l := s.loop
	l.mu.Lock()
	l.mu.woken = append(l.mu.woken, s)
	l.mu.Unlock()
	l.ring()
}

// wasClosed has the member's Gather called, which will read an error.
func (s *Socket) wasClosed() {
	l := s.loop
	l.mu.Lock()
	l.mu.closed = append(l.mu.closed, s)
	l.mu.Unlock()
	l.ring()
}
