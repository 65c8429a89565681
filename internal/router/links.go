package router

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

const (
	// maxLinks bounds the servers' connections, those without a session included; and, apart from
	// them, strangers'.
	maxLinks = 4 * placement.MaxServers
	// proofTimeout is how long a stranger may take to prove that it knows the secret.
	proofTimeout = 10 * time.Second
	// helloTimeout is how long a new connection may take to say who it is.
	helloTimeout = 10 * time.Second
	// farewellTimeout is how long a peer may take to read the last frame before a close.
	farewellTimeout = time.Second
	// stepFrames bounds the frames of one step, so that no server holds the lock for long.
	stepFrames = 1024
	// keepOut is what the outbox of a link may keep for reuse, in bytes: a round of chunks fits.
	keepOut = 256 << 10
	// acceptPause follows a failed accept, for example without file descriptors.
	acceptPause = 50 * time.Millisecond
)

// serverLink is a server's connection, or one that wants to be. It is a member of a loop.
type serverLink struct {
	r        *Router
	id       step.LinkID
	in       *link.Reader
	out      *link.Outbox
	log      *zap.Logger
	reason   atomic.Pointer[string] // why the core wanted its end
	admitted atomic.Bool            // it was welcomed: frames may be long
	large    atomic.Int64           // large frames that have not left
	chunks   int64                  // that had come then
	taken    int64                  // bytes that had left at the last tick; under the lock
	turn     uint64                 // the last that gave it bytes; under the lock

	// Of the loop.
	frames  [][]byte // have arrived, and are not with the core yet
	err     error    // came behind them
	spoke   bool     // it sent a frame
	silence *time.Timer
}

// acceptServers runs until the listener is closed.
func (r *Router) acceptServers(l net.Listener) {
	defer r.running.Done()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			r.log.Warn("a server's connection can't be accepted", zap.Error(err))
			select {
			case <-r.stopping:
			case <-time.After(acceptPause):
			}
			continue
		}
		r.greet(conn)
	}
}

// admit starts a link, unless there are too many or the router is stopping.
func (r *Router) admit(conn net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.stopped {
		return false
	}
	if len(r.mu.links) >= maxLinks {
		r.log.Warn("a server's connection was refused: too many have no session", zap.Int("connections", maxLinks))
		return false
	}
	socket, err := r.loops[0].Take(conn)
	if err != nil {
		r.log.Warn("a server's connection can't be served", zap.Error(err))
		return false
	}
	r.mu.lastLink++
	l := &serverLink{r: r, id: r.mu.lastLink, in: link.NewReader(socket), out: link.NewOutbox(socket, nil)}
	l.out.SetKeep(keepOut)
	l.out.OnLeft(func(ticket uint64) { r.leftLink(step.InLeft, l, ticket) })
	l.log = r.log.With(zap.Uint64("link", uint64(l.id)), zap.Stringer("from", conn.RemoteAddr()))
	l.silence = time.AfterFunc(helloTimeout, l.out.Close)
	r.mu.links[l.id] = l
	r.running.Add(1)
	socket.Serve(l, true)
	return true
}

// Gather implements netpoll.Handler: it gives the core the frames that have arrived.
func (l *serverLink) Gather(t *netpoll.Batch) {
	if len(l.frames) == 0 && l.err == nil {
		if l.frames, l.err = l.in.Next(); l.err == netpoll.ErrAgain {
			l.err = nil
		}
	}
	n := min(len(l.frames), stepFrames)
	for _, frame := range l.frames[:n] {
		kind := step.InFrame
		if !l.spoke {
			kind, l.spoke = step.InHello, true
			l.silence.Stop() // from here on the core judges silence
		}
		t.Inputs = append(t.Inputs, step.Input{Kind: kind, Link: l.id, Bytes: frame})
	}
	l.frames = l.frames[n:]
}

// Settle implements netpoll.Handler.
func (l *serverLink) Settle() netpoll.Next {
	if l.admitted.Load() {
		l.in.Admit()
	}
	switch {
	case len(l.frames) > 0:
		return netpoll.Again
	case l.err != nil:
		l.over()
		return netpoll.End
	}
	return netpoll.Read
}

// over follows the last frame of a link. The core hears of its end once, after the connection is
// closed; of a link that never said anything it hears nothing.
func (l *serverLink) over() {
	r := l.r
	defer r.running.Done()
	l.silence.Stop()
	l.out.Close()
	r.mu.Lock()
	delete(r.mu.links, l.id)
	r.mu.Unlock()
	if l.spoke {
		r.step([]step.Input{{Kind: step.InLinkDown, Link: l.id}})
	}
	if reason := l.reason.Load(); reason != nil {
		l.err = errors.New(*reason)
	}
	l.log.Info("link ended", zap.NamedError("cause", l.err))
}

// end closes a link as the core wants; its reader then reports it.
func (r *Router) end(e *ending) {
	if e.reason != "" {
		reason := e.reason // e is used again
		e.link.reason.Store(&reason)
	}
	if e.finish {
		e.link.out.Finish(farewellTimeout)
		return
	}
	e.link.out.Close()
}
