//go:build linux && !portable

package respserver

import (
	"maps"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// scheduler holds goroutines at chosen points, so that a seed decides their order. No lock may be held there.
type scheduler struct {
	mu     sync.Mutex
	parked map[int]parkedGoroutine // by the number of a loop, the descriptor of a writer, or a negative one for the disk
}

type parkedGoroutine struct {
	isReady func() bool
	resume  chan struct{}
}

func always() bool { return true }

func (s *scheduler) park(id int, isReady func() bool) {
	resume := make(chan struct{})
	s.mu.Lock()
	s.parked[id] = parkedGoroutine{isReady, resume}
	s.mu.Unlock()
	<-resume
}

// listReady returns the goroutines that can continue. All must be parked or blocked.
func (s *scheduler) listReady() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.parked)), func(id int) bool { return !s.parked[id].isReady() })
}

func (s *scheduler) resume(id int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.parked[id]
	delete(s.parked, id)
	close(g.resume)
}

// fakeSocket is the router's end of a TCP connection.
type fakeSocket struct {
	net.Conn // carries only the TLS handshake
	fd       int
	capacity int // of each queue, in bytes

	unread, unsent []byte
	gotFIN, broken bool // the client has ended its input; either side has reset the connection
	sentFIN        bool // behind unsent
	closed         bool
	interest       uint32
}

func (*fakeSocket) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (*fakeSocket) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// reset discards the unsent output. As on Linux, the input that has arrived can still be read.
func (s *fakeSocket) reset() { s.broken, s.unsent = true, nil }

func (s *fakeSocket) arrive(b []byte) {
	if s.closed {
		s.reset()
		return
	}
	s.unread = append(s.unread, b...)
}

func (s *fakeSocket) hasHungUp() bool { return s.gotFIN || s.broken }

func (s *fakeSocket) listEvents() (events uint32) {
	if len(s.unread) > 0 || s.hasHungUp() {
		events |= unix.EPOLLIN
	}
	if s.hasHungUp() {
		events |= unix.EPOLLRDHUP
	}
	if len(s.unsent) <= s.capacity/2 {
		events |= unix.EPOLLOUT
	}
	events &= s.interest
	if s.interest != 0 && (s.broken || s.gotFIN && s.sentFIN) {
		events |= unix.EPOLLHUP
	}
	return events
}

// firstFD is the descriptor of the first fakeSocket. No real file has it.
const firstFD = 1 << 20

// fakeHost is the part of the kernel that all loops share.
type fakeHost struct {
	scheduler scheduler
	afterRead func(*fakeSocket) // a loop is about to deliver bytes that it has read in a group

	mu      sync.Mutex
	rand    *rand.Rand
	sockets []*fakeSocket
}

// fakeKernel implements netpoll.Kernel for one loop. Its reads and writes are often short.
type fakeKernel struct {
	*fakeHost
	loop  int
	own   []*fakeSocket
	woken bool
	lent  [][]byte // buffers that this iteration has read into
}

// drawSize returns a number from 1 to limit. Small ones are common, and so is the limit.
func drawSize(r *rand.Rand, limit int) int {
	if r.IntN(2) == 0 {
		return limit
	}
	return 1 + r.IntN(max(1, limit>>r.IntN(10)))
}

func (k *fakeKernel) find(fd int) *fakeSocket {
	s := k.sockets[fd-firstFD]
	if s.closed {
		panic("a descriptor is used after its close")
	}
	return s
}

func (k *fakeKernel) Adopt(conn net.Conn) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := conn.(*fakeSocket)
	k.sockets, k.own = append(k.sockets, s), append(k.own, s)
	return s.fd, s.Close()
}

// isWriterGoroutine reports whether the caller is the writer of a link.Outbox, which holds no lock.
func isWriterGoroutine() bool {
	var callers [16]uintptr
	return slices.ContainsFunc(callers[:runtime.Callers(0, callers[:])], func(pc uintptr) bool {
		return strings.HasSuffix(runtime.FuncForPC(pc-1).Name(), "(*Outbox).drain")
	})
}

func (k *fakeKernel) Transfer(d netpoll.Direction, fd int, b []byte) (int, error) {
	if d == netpoll.Send && isWriterGoroutine() {
		k.scheduler.park(fd, always)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if d == netpoll.Send {
		return k.write(k.find(fd), b)
	}
	return k.read(k.find(fd), b)
}

func (k *fakeKernel) read(s *fakeSocket, b []byte) (int, error) {
	switch {
	case len(s.unread) > 0:
		n := copy(b, s.unread[:drawSize(k.rand, len(s.unread))])
		s.unread, k.lent = s.unread[n:], append(k.lent, b[:n])
		return n, nil
	case s.broken:
		return 0, syscall.ECONNRESET
	case s.gotFIN:
		return 0, nil
	}
	return 0, netpoll.ErrAgain
}

func (k *fakeKernel) write(s *fakeSocket, b []byte) (int, error) {
	room := min(len(b), s.capacity-len(s.unsent))
	switch {
	case s.broken, s.sentFIN:
		return 0, syscall.EPIPE
	case room == 0:
		return 0, netpoll.ErrAgain
	}
	n := drawSize(k.rand, room)
	s.unsent = append(s.unsent, b[:n]...)
	return n, nil
}

// TransferAll lets anything happen between a group's reads and its turns.
func (k *fakeKernel) TransferAll(d netpoll.Direction, transfers []netpoll.Transfer) {
	var filled []*fakeSocket
	for i := range transfers {
		t := &transfers[i]
		t.N, t.Err = k.Transfer(d, t.FD, t.Buffer)
		if d == netpoll.Receive && t.N > 0 {
			filled = append(filled, k.find(t.FD))
		}
	}
	if len(filled) > 0 {
		k.scheduler.park(k.loop, always)
	}
	for _, s := range filled {
		k.afterRead(s)
	}
}

func (k *fakeKernel) WriteVector(fd int, buffers [][]byte) (int, error) {
	n, err := k.Transfer(netpoll.Send, fd, slices.Concat(buffers...))
	if err == netpoll.ErrAgain {
		return 0, nil
	}
	return n, err
}

func (k *fakeKernel) QueuedBytes(fd int, request uint) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	if request == unix.SIOCINQ {
		return len(k.find(fd).unread)
	}
	return len(k.find(fd).unsent)
}

func (k *fakeKernel) Shutdown(fd, how int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.find(fd)
	s.sentFIN, s.gotFIN = true, s.gotFIN || how == unix.SHUT_RDWR
}

func (k *fakeKernel) Close(fd int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.find(fd)
	s.closed, s.interest = true, 0
	if len(s.unread) > 0 {
		s.reset()
	}
}

func (k *fakeKernel) Watch(fd int, before, now uint32) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.find(fd)
	if s.interest != before {
		panic("the loop has lost track of its epoll set")
	}
	s.interest = now
	return nil
}

func (k *fakeKernel) listEvents() (events []unix.EpollEvent) {
	for _, s := range k.own {
		if e := s.listEvents(); e != 0 {
			events = append(events, unix.EpollEvent{Fd: int32(s.fd), Events: e})
		}
	}
	return events
}

// Poll first overwrites the bytes of the last iteration, so that a handler that has kept them is found.
func (k *fakeKernel) Poll(block bool) []unix.EpollEvent {
	for _, b := range k.lent {
		clear(b)
	}
	k.lent = k.lent[:0]
	k.scheduler.park(k.loop, func() bool { return !block || k.woken || len(k.listEvents()) > 0 })
	k.mu.Lock()
	defer k.mu.Unlock()
	k.woken = false
	events := k.listEvents()
	k.rand.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	return events
}

func (k *fakeKernel) WakeUp() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.woken = true
}

func (*fakeKernel) Release() {}
