package netpoll

// Handler processes the events of one socket. The event loop's goroutine calls its methods.
type Handler interface {
	// Gather gives the handler a turn, in which it appends core inputs to the batch. It must consume in, whatever
	// action it has returned before, because the loop keeps no bytes. A turn may be needless.
	Gather(t *Batch, in Input)
	// NextAction is called after the step that consumed Gather's inputs, and after each Wake. It may add writes
	// to w, which the loop makes at the end of the iteration.
	NextAction(w *WriteBatch) Action
}

// Input is what the loop has received for a handler, directly before its turn. At most one field is set.
type Input struct {
	Bytes  []byte // valid until the step ends
	Err    error  // the input has ended: io.EOF, a failure, or net.ErrClosed after Close
	HungUp bool   // the peer has ended its input, which may still have unread bytes: see AwaitHangUp
}

// Action tells the event loop when a handler needs its next turn. A turn that is already scheduled still
// takes place. So after each Read, a handler gets at most one Input with bytes.
type Action uint8

const (
	Read        Action = iota // when input arrives
	Again                     // in the next iteration
	AwaitHangUp               // when the peer ends its input; nothing is read
	Wait                      // when the socket is closed; nothing is read
	End                       // never: the handler has closed its socket
)

// Writer receives the result of a write that it added to a WriteBatch.
type Writer interface {
	// OnWritten reports how many bytes the socket accepted, possibly none.
	OnWritten(n int, err error)
}

// MaxVector is the most buffers that one Socket.TryWriteVector takes.
const MaxVector = 16

// event is a condition of a socket that the loop can wait for.
type event uint8

const (
	noEvent event = iota
	readable
	hungUp
)

// loopState is the event loop's state for one socket. loop does not change, nor does priority after Serve;
// only the loop's goroutine accesses the fields after them.
type loopState struct {
	newHandler Handler // on its way from Serve to the loop; guarded by loop.mu

	loop     *Loop
	priority bool
	handler  Handler
	watched  event // that the poller reports
	queued   bool  // for a turn
	reported event // for that turn
	sawClose bool  // a handler that comes later needs a turn

	// These predict the size of the next turn.
	lastBytes, lastInputs int
}

// Serve starts calling h for the socket's events. Priority sockets are served before the others in each
// iteration, and their handlers call Read themselves. Wake and Close may be called before or during Serve.
func (s *Socket) Serve(h Handler, priority bool) {
	s.loop.mu.Lock()
	s.newHandler, s.priority = h, priority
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

// notifyClosed schedules a turn, whose read will fail.
func (s *Socket) notifyClosed() {
	l := s.loop
	l.mu.Lock()
	l.mu.closed = append(l.mu.closed, s)
	l.mu.Unlock()
	l.wake()
}
