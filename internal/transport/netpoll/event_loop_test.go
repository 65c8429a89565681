package netpoll

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// run starts a loop, which ends with the test.
func run(t *testing.T, submit func([]step.Input)) *Loop {
	t.Helper()
	l, err := New()
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { l.Run(submit) })
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	return l
}

var listen = sync.OnceValues(func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })

// connect returns both ends of a TCP connection.
func connect(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	port, err := listen()
	require.NoError(t, err)
	client := require.Dial(t, port.Addr().String())
	server, err := port.Accept()
	for err == nil && server.RemoteAddr().String() != client.LocalAddr().String() {
		server.Close() // a stray connection, meant for an earlier user of this port
		server, err = port.Accept()
	}
	require.NoError(t, err)
	return server.(*net.TCPConn), client.(*net.TCPConn)
}

// pair returns a socket that is registered with the loop, and its peer.
func pair(t *testing.T, l *Loop) (*Socket, *net.TCPConn) {
	t.Helper()
	near, far := connect(t)
	s, err := l.Register(near)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s, far
}

// echo is a handler that passes the data it reads to the core.
type echo struct {
	*Socket
	each bool         // one input per byte
	next atomic.Int32 // result of NextAction
	err  error
	over chan struct{}
}

func serveEcho(s *Socket) *echo {
	e := &echo{Socket: s, over: make(chan struct{})}
	s.Serve(e, false)
	return e
}

func (e *echo) Gather(t *Batch, in Input) {
	if e.each {
		for range in.Bytes {
			t.Inputs = append(t.Inputs, step.Input{})
		}
	} else if len(in.Bytes) > 0 {
		t.Inputs = append(t.Inputs, step.Input{Key: in.Bytes, Tag: uint64(e.fdForTest())})
	}
	e.err = cmp.Or(e.err, in.Err)
}

func (e *echo) NextAction(*WriteBatch) Action {
	if e.err != nil {
		e.Close()
		close(e.over)
		return End
	}
	return Action(e.next.Load())
}

func (e *echo) fdForTest() int { return e.RemoteAddr().(*net.TCPAddr).Port }

// Data from many connections arrives intact and in order, and several connections share a step.
func TestManySockets(t *testing.T) {
	const clients, size = 40, 1 << 20
	got := map[uint64]*bytes.Buffer{}
	var maxBatch int
	done := make(chan struct{})
	left := clients
	allSending, resume := context.WithCancel(t.Context())
	defer resume()
	l := run(t, func(batch []step.Input) {
		<-allSending.Done() // or the loop could finish each connection before the next one sends
		maxBatch = max(maxBatch, len(batch))
		for _, in := range batch {
			b := got[in.Tag]
			if b == nil {
				b = new(bytes.Buffer)
				got[in.Tag] = b
			}
			if b.Write(in.Key); b.Len() == size {
				if left--; left == 0 {
					close(done)
				}
			}
		}
	})
	want := map[uint64][]byte{}
	for i := range clients {
		s, far := pair(t, l)
		body := bytes.Repeat([]byte{byte(i), byte(i + 1), byte(i + 3)}, size/3+1)[:size]
		want[uint64(far.LocalAddr().(*net.TCPAddr).Port)] = body
		serveEcho(s)
		require.Success(t)(far.Write(body[:1]))
		go func() { _, _ = far.Write(body[1:]) }()
	}
	resume()
	<-done
	for port, body := range want {
		if !bytes.Equal(got[port].Bytes(), body) {
			t.Errorf("what port %d sent arrived otherwise", port)
		}
	}
	if maxBatch < 2 {
		t.Error("no two connections ever shared a step")
	}
}

// chatty is a handler that makes one input per byte, and sometimes returns Again.
type chatty struct {
	*Socket
	got   []byte
	turn  int
	ended bool
	over  chan struct{}
}

func (c *chatty) Gather(t *Batch, in Input) {
	c.got = append(c.got, in.Bytes...)
	for range in.Bytes {
		t.Inputs = append(t.Inputs, step.Input{})
	}
	c.ended = in.Err == io.EOF
}

func (c *chatty) NextAction(*WriteBatch) Action {
	if c.ended {
		c.Close()
		close(c.over)
		return End
	}
	c.turn++
	if c.turn%3 == 0 {
		return Again
	}
	return Read
}

// Data that was read reaches its handler even if the batch filled up first.
func TestFullBatches(t *testing.T) {
	l := run(t, func([]step.Input) {})
	text := bytes.Repeat([]byte("0123456789abcdef"), 1000)
	var handlers []*chatty
	for range 60 {
		s, far := pair(t, l)
		c := &chatty{Socket: s, over: make(chan struct{})}
		handlers = append(handlers, c)
		s.Serve(c, false)
		go func() {
			for rest, n := text, 0; len(rest) > 0; rest = rest[n:] {
				n = min(len(rest), 1+(n+211)%256)
				_, _ = far.Write(rest[:n])
			}
			_ = far.CloseWrite()
		}()
	}
	for i, c := range handlers {
		if <-c.over; !bytes.Equal(c.got, text) {
			t.Fatalf("socket %d got other bytes than were sent", i)
		}
	}
}

// A handler that waits in the queue with unread data may choose Again, and still gets its own bytes.
func TestAgainWhileQueued(t *testing.T) {
	var quiet *chatty
	var far, other *net.TCPConn
	iterations := 0
	l := run(t, func([]step.Input) {
		switch iterations++; iterations {
		case 1: // the next batch fills up before the second socket
			_, _ = far.Write(make([]byte, batchInputs))
			_, _ = other.Write([]byte("its own"))
		case 2:
			quiet.turn = 2
			quiet.Wake()
			_, _ = far.Write([]byte("x"))
		case 3:
			_, _ = far.Write([]byte("another's"))
		case 4:
			_ = other.CloseWrite()
		}
	})
	s, f := pair(t, l)
	talker := &echo{Socket: s, each: true, over: make(chan struct{})}
	far = f
	s, other = pair(t, l)
	quiet = &chatty{Socket: s, over: make(chan struct{})}
	quiet.Serve(quiet, false)
	talker.Serve(talker, false)
	_, _ = f.Write(make([]byte, batchInputs))
	<-quiet.over
	require.Equal(t, string(quiet.got), "its own")
}

// busy is a handler that chooses Read once, and then Again until it has had enough turns.
type busy struct {
	*Socket
	turns, reads int
	over         chan struct{}
}

func (b *busy) Gather(_ *Batch, in Input) {
	b.turns++
	if len(in.Bytes) > 0 {
		b.reads++
	}
}

func (b *busy) NextAction(*WriteBatch) Action {
	switch b.turns {
	case 0:
		return Read
	case 100:
		close(b.over)
		return End
	}
	return Again
}

// Again applies backpressure too, although the socket stays in the poller.
func TestAgainReadsNothing(t *testing.T) {
	s, far := pair(t, run(t, func([]step.Input) {}))
	b := &busy{Socket: s, over: make(chan struct{})}
	var sending sync.WaitGroup
	sending.Go(func() { _, _ = far.Write(make([]byte, 4*readBytes)) })
	s.Serve(b, false)
	<-b.over
	far.Close()
	sending.Wait()
	require.Equal(t, b.reads, 1)
}

// A loop that is awake gets no wake-up, so it must find each kind of work itself before it sleeps.
func TestLoopDoesNotSleepOnWorkThatArrivedWhileItWasAwake(t *testing.T) {
	for name, addWork := range map[string]func(*Loop, *Socket){
		"woken socket":  func(_ *Loop, s *Socket) { s.Wake() },
		"closed socket": func(_ *Loop, s *Socket) { s.Close() },
		"closed loop":   func(l *Loop, _ *Socket) { l.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			l, err := New()
			require.NoError(t, err)
			s, _ := pair(t, l)
			addWork(l, s)
			var polling sync.WaitGroup
			var polled atomic.Bool
			polling.Go(func() {
				l.poll()
				polled.Store(true)
			})
			defer func() {
				l.Close()
				polling.Wait()
				l.Run(nil)
			}()
			require.Eventually(t, "the end of the poll", polled.Load)
		})
	}
}

// A handler may end while it is queued.
func TestEndWhileQueued(t *testing.T) {
	var talker, quiet *echo
	var far, other *net.TCPConn
	iterations, over := 0, make(chan struct{})
	l := run(t, func(batch []step.Input) {
		switch iterations++; iterations {
		case 1: // the next batch fills up before the second socket
			_, _ = far.Write(make([]byte, batchInputs))
			_, _ = other.Write([]byte("x"))
		case 2:
			quiet.err = io.EOF
			quiet.Wake()
			_, _ = far.Write([]byte("x"))
		case 3:
			close(over)
		}
	})
	s, f := pair(t, l)
	talker, far = &echo{Socket: s, each: true, over: make(chan struct{})}, f
	s, other = pair(t, l)
	quiet = serveEcho(s)
	talker.Serve(talker, false)
	_, _ = far.Write(make([]byte, batchInputs))
	<-over
	<-quiet.over
}

// After Wait, a handler gets no events until Wake, even if its connection breaks.
func TestWait(t *testing.T) {
	arrived := make(chan string, 10)
	l := run(t, func(batch []step.Input) { arrived <- string(batch[0].Key) })
	s, far := pair(t, l)
	e := serveEcho(s)
	_, _ = io.WriteString(far, "one")
	require.Equal(t, <-arrived, "one")
	e.next.Store(int32(Wait))
	s.Wake()
	other, otherFar := pair(t, l) // served later, so the loop has processed the Wait
	serveEcho(other)
	_, _ = io.WriteString(otherFar, "other")
	require.Equal(t, <-arrived, "other")
	_, _ = io.WriteString(far, "two")
	_, _ = io.WriteString(otherFar, "more")
	if got := <-arrived; got != "more" {
		t.Fatalf("got %q from one that waits", got)
	}
	e.next.Store(int32(Read))
	s.Wake()
	require.Equal(t, <-arrived, "two")
	far.Close()
	<-e.over
	if e.err != io.EOF {
		t.Errorf("it ended with %v", e.err)
	}
}

// Closing a socket from another goroutine ends its handler, even after Wait.
func TestCloseFromOutside(t *testing.T) {
	l := run(t, func([]step.Input) {})
	for _, next := range []Action{Read, Wait} {
		s, far := pair(t, l)
		e := serveEcho(s)
		e.next.Store(int32(next))
		s.Wake()
		s.Close()
		<-e.over
		if _, err := far.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the other end reads %v", err)
		}
		if _, err := s.Write([]byte("x")); err == nil {
			t.Error("a closed socket takes bytes")
		}
	}
}

// A handler learns of a Close that the loop has processed before Serve.
func TestCloseBeforeServe(t *testing.T) {
	l := run(t, func([]step.Input) {})
	for _, next := range []Action{Read, Wait} {
		s, _ := pair(t, l)
		s.Close()
		other, _ := pair(t, l) // closed later, so the loop has processed both when it ends
		witness := serveEcho(other)
		other.Close()
		<-witness.over
		e := &echo{Socket: s, over: make(chan struct{})}
		e.next.Store(int32(next))
		s.Serve(e, false)
		<-e.over
		require.ErrorIs(t, e.err, net.ErrClosed)
	}
}

// The loop may process a Wake or a Close while Serve runs. This test is for the race detector.
func TestEventsDuringServe(t *testing.T) {
	l := run(t, func([]step.Input) {})
	for range 50 {
		s, _ := pair(t, l)
		var killer sync.WaitGroup
		killer.Go(func() {
			s.Wake()
			s.Close()
		})
		runtime.Gosched()
		<-serveEcho(s).over
		killer.Wait()
	}
}

// Write waits for a slow reader, but not past the deadline.
func TestWriteWaits(t *testing.T) {
	l := run(t, func([]step.Input) {})
	s, far := pair(t, l)
	serveEcho(s)
	const size = 32 << 20 // more than the kernel's buffers
	// Without a fixed size, Linux may grow this buffer to 32 MiB during the first write.
	require.NoError(t, far.SetReadBuffer(1<<20))
	wrote := make(chan error, 1)
	go func() {
		_, err := s.Write(make([]byte, size))
		wrote <- err
	}()
	if n, err := io.CopyN(io.Discard, far, size); err != nil {
		t.Fatalf("%d bytes came: %v", n, err)
	}
	require.NoError(t, <-wrote)
	go func() {
		_, err := s.Write(make([]byte, size))
		wrote <- err
	}()
	_, _ = far.Read(make([]byte, 1)) // wait until the write has started
	_ = s.SetWriteDeadline(time.Now())
	require.ErrorIs(t, <-wrote, os.ErrDeadlineExceeded)
}

// Connections that send more than fits in a batch do not starve the others.
func TestNoStarvation(t *testing.T) {
	var iterations atomic.Int64
	arrived := make(chan int64, 100)
	l := run(t, func(batch []step.Input) {
		iterations.Add(1)
		for _, in := range batch {
			if string(in.Key) == "small" {
				arrived <- iterations.Load()
			}
		}
	})
	stop := make(chan struct{})
	var greedy sync.WaitGroup
	for range 16 {
		s, far := pair(t, l)
		serveEcho(s)
		greedy.Go(func() {
			for b := make([]byte, readBytes); ; {
				select {
				case <-stop:
					return
				default:
					_, _ = far.Write(b)
				}
			}
		})
	}
	s, far := pair(t, l)
	serveEcho(s)
	for range 20 {
		_, _ = io.WriteString(far, "small")
		<-arrived
	}
	close(stop)
	greedy.Wait()
}
