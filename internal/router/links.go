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
	// maxLinks limits server connections, including those without a session. It separately limits
	// unauthenticated connections.
	maxLinks = 4 * placement.MaxServers
	// authTimeout is how long a new connection has to prove that it knows the secret.
	authTimeout = 10 * time.Second
	// helloTimeout is how long an authenticated connection has to send its Hello frame.
	helloTimeout = 10 * time.Second
	// lingerTimeout is how long a peer has to read the last frame before the link is closed.
	lingerTimeout = time.Second
	// maxFramesPerStep limits one link's frames per step, so that no server holds the lock for long.
	maxFramesPerStep = 1024
	// maxIdleOutbox is the largest buffer that a link's outbox retains, in bytes. One round of chunks fits.
	maxIdleOutbox = 256 << 10
	// acceptRetryDelay follows a failed accept, for example when file descriptors run out.
	acceptRetryDelay = 50 * time.Millisecond
)

// serverLink is an authenticated connection from a server, with or without a session. An event loop serves
// it.
type serverLink struct {
	r           *Router
	id          step.LinkID
	in          *link.Reader
	out         *link.Outbox
	log         *zap.Logger
	details     *serverDetails
	reason      atomic.Pointer[string] // why the core closed it
	admitted    atomic.Bool            // the core sent Welcome, so long frames are allowed
	large       atomic.Int64           // large frames not yet sent
	chunks      int64                  // chunks received as of the last tick; guarded by Router.mu
	written     int64                  // bytes sent as of the last tick; guarded by Router.mu
	flushedStep uint64                 // last step that queued a flush; guarded by Router.mu

	// Only the event loop accesses these.
	frames     [][]byte // received, not yet passed to the core
	err        error    // read error that follows frames
	gotHello   bool     // at least one frame has arrived
	helloTimer *time.Timer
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
			r.log.Warn("accepting a server connection failed", zap.Error(err))
			select {
			case <-r.stopping:
			case <-time.After(acceptRetryDelay):
			}
			continue
		}
		r.startHandshake(conn)
	}
}

// addLink starts serving a link. It returns false if there are too many or the router is stopping.
func (r *Router) addLink(conn net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.stopped {
		return false
	}
	if len(r.mu.links) >= maxLinks {
		r.log.Warn("server connection refused: too many connections have no session", zap.Int("connections", maxLinks))
		return false
	}
	socket, err := r.loops[0].Register(conn)
	if err != nil {
		r.log.Warn("adding a server connection to the event loop failed", zap.Error(err))
		return false
	}
	r.mu.lastLink++
	l := &serverLink{r: r, id: r.mu.lastLink, in: link.NewReader(socket), out: link.NewOutbox(socket, nil)}
	l.details = &serverDetails{host: hostOf(conn.RemoteAddr())}
	l.out.SetMaxIdleBuffer(maxIdleOutbox)
	l.out.OnLargeSent(func(requestID uint64) { r.largeFrameLeft(step.InLargeSent, l, requestID) })
	l.log = r.log.With(zap.Uint64("link", uint64(l.id)), zap.Stringer("from", conn.RemoteAddr()))
	l.helloTimer = time.AfterFunc(helloTimeout, l.out.Close)
	r.mu.links[l.id] = l
	r.running.Add(1)
	socket.Serve(l, true)
	return true
}

// Gather implements netpoll.Handler. It adds the received frames to the batch.
func (l *serverLink) Gather(t *netpoll.Batch) {
	if len(l.frames) == 0 && l.err == nil {
		if l.frames, l.err = l.in.Next(); l.err == netpoll.ErrAgain {
			l.err = nil
		}
	}
	n := min(len(l.frames), maxFramesPerStep)
	for _, frame := range l.frames[:n] {
		kind := step.InFrame
		if !l.gotHello {
			kind, l.gotHello = step.InHello, true
			l.helloTimer.Stop() // from here on the core detects timeouts
		}
		t.Inputs = append(t.Inputs, step.Input{Kind: kind, Link: l.id, Bytes: l.inspectFrame(frame)})
	}
	l.frames = l.frames[n:]
}

// NextAction implements netpoll.Handler.
func (l *serverLink) NextAction() netpoll.Action {
	if l.admitted.Load() {
		l.in.Admit()
	}
	switch {
	case len(l.frames) > 0:
		return netpoll.Again
	case l.err != nil:
		l.teardown()
		return netpoll.End
	}
	return netpoll.Read
}

// teardown runs after a link's last frame. It notifies the core once, after closing the connection, unless
// the link never sent a frame.
func (l *serverLink) teardown() {
	r := l.r
	defer r.running.Done()
	l.helloTimer.Stop()
	l.out.Close()
	r.mu.Lock()
	delete(r.mu.links, l.id)
	r.mu.Unlock()
	if l.gotHello {
		r.step([]step.Input{{Kind: step.InLinkDown, Link: l.id}})
	}
	if reason := l.reason.Load(); reason != nil {
		l.err = errors.New(*reason)
	}
	l.log.Info("server link closed", zap.NamedError("cause", l.err))
}

// closeLink closes a link at the core's request. The link's reader then reports it as down.
func (r *Router) closeLink(e *linkClose) {
	if e.reason != "" {
		reason := e.reason // e is reused
		e.link.reason.Store(&reason)
	}
	if e.finish {
		e.link.out.Finish(lingerTimeout)
		return
	}
	e.link.out.Close()
}
