//go:build linux && !portable

package netpoll

import (
	"io"
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// poller waits for the events of a loop's sockets, and reads them.
type poller struct {
	kernel Kernel
	found  []*Socket  // scratch of wait
	reads  []Transfer // scratch of readTogether

	files struct {
		sync.Mutex
		sockets map[int32]*Socket // by file descriptor
	}
}

// NewOn returns a loop for tests. Its batch takes no more sockets once it has maxInputs inputs.
func NewOn(k Kernel, maxInputs int) *Loop {
	l := new(Loop)
	l.batch.maxInputs = maxInputs
	l.use(k)
	return l
}

func (p *poller) open() error {
	k, err := openKernel()
	if err == nil {
		p.use(k)
	}
	return err
}

func (p *poller) use(k Kernel) { p.kernel, p.files.sockets = k, map[int32]*Socket{} }

func (p *poller) release() { p.kernel.Release() }

// wakeUp interrupts a wait.
func (p *poller) wakeUp() { p.kernel.WakeUp() }

// epollEvents has the flags that request each event. Epoll adds EPOLLHUP and EPOLLERR to any of them.
var epollEvents = [...]uint32{noEvent: 0, readable: unix.EPOLLIN, hungUp: unix.EPOLLRDHUP}

// wait queues the sockets that have their event. If idle is set, it blocks until there is one, or until wakeUp.
func (l *Loop) wait(idle bool) {
	events := l.kernel.Poll(idle)
	if len(events) == 0 {
		return
	}
	l.files.Lock()
	for _, e := range events {
		l.found = append(l.found, l.files.sockets[e.Fd])
	}
	l.files.Unlock()
	for i, s := range l.found {
		if s == nil { // a wake-up, or a socket that has been closed
			continue
		}
		flags := events[i].Events
		if flags&(unix.EPOLLOUT|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
			s.unblock()
		}
		if s.watched != noEvent && flags&^unix.EPOLLOUT != 0 {
			l.enqueue(s, s.watched)
		}
	}
	clear(l.found)
	l.found = l.found[:0]
}

// readTogether makes the reads that have a buffer with one system call. Each belongs to the socket at its index.
func (p *poller) readTogether(sockets []*Socket, reads []rawRead) {
	transfers := p.reads
	for i, s := range sockets {
		if len(reads[i].bytes) == 0 {
			continue
		}
		if s.closed.Load() || !s.ref() {
			reads[i] = rawRead{err: net.ErrClosed}
			continue
		}
		transfers = append(transfers, Transfer{FD: s.fd, Buffer: reads[i].bytes})
	}
	p.kernel.TransferAll(Receive, transfers)
	results := transfers
	for i, s := range sockets {
		if len(reads[i].bytes) == 0 {
			continue
		}
		s.unref()
		n, err := results[0].N, results[0].Err
		if n == 0 && err == nil {
			err = io.EOF
		}
		reads[i], results = rawRead{reads[i].bytes[:n:n], err}, results[1:]
	}
	clear(transfers)
	p.reads = transfers[:0]
}
