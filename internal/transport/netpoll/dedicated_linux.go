//go:build linux && !portable

package netpoll

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawWaitLimit is how long a wait for sockets may bypass the Go scheduler, if the previous wait was shorter
// than that. It is 0 without Dedicate.
var rawWaitLimit time.Duration

// Dedicate tunes the package for a process that does little but serve sockets. Call it before any I/O.
//
// When a goroutine blocks, the Go scheduler searches for other work, parks threads, and has sysmon poll
// every 20 µs. A busy server gets its next request after about 100 µs, and this overhead took a sixth of
// its time. With Dedicate, waits shorter than 5 ms are raw system calls that the scheduler does not see,
// unless that would leave other goroutines without a processor.
//
// A process with several routers, or several servers that use sockets, must not call it: they would block
// each other.
func Dedicate() {
	rawWaitLimit = 5 * time.Millisecond // the scheduler preempts after 10 ms
	if os.Getenv("GOMAXPROCS") == "" && addThirdProc() {
		go followCPULimit()
	}
}

// addThirdProc raises GOMAXPROCS from 2 to 3, and reports whether it did. Of two processors, a raw wait
// occupies one and an fsync the other. With none idle, sysmon retakes the processor of every fsync, and so
// never backs off.
func addThirdProc() bool {
	if runtime.GOMAXPROCS(0) != 2 {
		return false
	}
	runtime.GOMAXPROCS(3)
	return true
}

// followCPULimit returns GOMAXPROCS to the runtime's control once the CPU limit has changed. The runtime
// does not update a value that the program has set.
func followCPULimit() {
	for range time.Tick(10 * time.Second) {
		if runtime.SetDefaultGOMAXPROCS(); !addThirdProc() {
			return
		}
	}
}

// hasSpareProc reports whether another processor remains while a raw wait occupies one. It is evaluated
// each time, because a container's CPU limit can change.
func hasSpareProc() bool { return runtime.GOMAXPROCS(0) > 1 }

// wokeGoroutine is set by NoteWakeup.
var wokeGoroutine atomic.Bool

// NoteWakeup reports that the caller has woken a goroutine for which a client waits. If the caller is an
// event loop, that goroutine is queued behind it, and another processor steals it only after a pause. So the
// next loop that runs out of work yields before it waits.
func NoteWakeup() { wokeGoroutine.Store(true) }

func yieldAfterWakeup() {
	if wokeGoroutine.Load() {
		wokeGoroutine.Store(false)
		runtime.Gosched()
	}
}

// blockingConn is a connection with a single reader, which waits as described at Dedicate.
type blockingConn struct {
	descriptor
	local, remote               net.Addr
	closed                      atomic.Bool
	busy                        bool         // the last wait was short; only the reader accesses it
	wakeFD                      int          // eventfd that interrupts the reader's wait
	readDeadline, writeDeadline atomic.Int64 // Unix nanoseconds; 0 = none
}

// NewBlockingConn detaches conn from the Go runtime's poller if the process called Dedicate, and otherwise
// returns it unchanged. On error conn is closed. Only one goroutine may read from the result.
func NewBlockingConn(conn *net.TCPConn) (net.Conn, error) {
	if rawWaitLimit == 0 {
		return conn, nil
	}
	p := &blockingConn{local: conn.LocalAddr(), remote: conn.RemoteAddr()}
	fd, err := detachDescriptor(conn)
	if err != nil {
		return nil, err
	}
	p.open(fd)
	if p.wakeFD, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		unix.Close(p.fd)
		return nil, os.NewSyscallError("eventfd", err)
	}
	return p, nil
}

func (p *blockingConn) unref() {
	if p.decRef() {
		unix.Close(p.fd)
		unix.Close(p.wakeFD)
	}
}

// Read implements net.Conn.
func (p *blockingConn) Read(b []byte) (int, error) {
	if !p.ref() {
		return 0, net.ErrClosed
	}
	defer p.unref()
	for brief := p.busy; ; brief = false {
		if err := p.expired(&p.readDeadline); err != nil {
			return 0, err
		}
		n, err := transfer(Receive, p.fd, b)
		switch {
		case err == ErrAgain:
			p.awaitInput(brief)
		case p.closed.Load():
			return 0, net.ErrClosed
		case n == 0 && err == nil && len(b) > 0:
			return 0, io.EOF
		default:
			return n, err
		}
	}
}

// awaitInput waits until the socket is readable, wakeFD is signaled, or the deadline passes. If brief is
// set, it makes a raw wait of at most rawWaitLimit.
func (p *blockingConn) awaitInput(brief bool) {
	files := [...]unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLIN}, {Fd: int32(p.wakeFD), Events: unix.POLLIN}}
	if brief && hasSpareProc() {
		limit := unix.NsecToTimespec(int64(rawWaitLimit))
		_, _, _ = syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&files)), uintptr(len(files)),
			uintptr(unsafe.Pointer(&limit)), 0, 0, 0)
	} else {
		began := time.Now()
		_, _ = unix.Poll(files[:], p.millisUntil(&p.readDeadline))
		p.busy = time.Since(began) < rawWaitLimit
	}
	if files[1].Revents != 0 {
		var counter [8]byte
		_, _ = unix.Read(p.wakeFD, counter[:])
	}
}

// millisUntil returns the poll timeout for a deadline, rounded up, or -1 if there is none.
func (p *blockingConn) millisUntil(deadline *atomic.Int64) int {
	at := deadline.Load()
	if at == 0 {
		return -1
	}
	return int(max(0, min(time.Until(time.Unix(0, at)), time.Hour)/time.Millisecond+1))
}

func (p *blockingConn) expired(deadline *atomic.Int64) error {
	if at := deadline.Load(); at != 0 && time.Now().UnixNano() >= at {
		return os.ErrDeadlineExceeded
	}
	return nil
}

// TryWrite writes as much as the socket accepts without blocking, possibly nothing.
func (p *blockingConn) TryWrite(b []byte) (int, error) {
	if !p.ref() {
		return 0, net.ErrClosed
	}
	defer p.unref()
	n, err := transfer(Send, p.fd, b)
	if err == ErrAgain {
		err = nil
	}
	return n, err
}

// Write implements net.Conn.
func (p *blockingConn) Write(b []byte) (done int, err error) {
	for done < len(b) && err == nil {
		var n int
		n, err = p.TryWrite(b[done:])
		if done += n; n == 0 && err == nil {
			err = p.awaitWritable()
		}
	}
	return done, err
}

// deadlinePollMillis is how often a blocked Write checks whether its deadline has changed.
const deadlinePollMillis = 100

func (p *blockingConn) awaitWritable() error {
	if !p.ref() {
		return net.ErrClosed
	}
	defer p.unref()
	limit := p.millisUntil(&p.writeDeadline)
	if limit < 0 || limit > deadlinePollMillis {
		limit = deadlinePollMillis
	}
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLOUT}}, limit)
	return p.expired(&p.writeDeadline)
}

// Close implements net.Conn.
func (p *blockingConn) Close() error {
	if p.closed.Swap(true) {
		return net.ErrClosed
	}
	_ = unix.Shutdown(p.fd, unix.SHUT_RDWR) // wakes blocked readers and writers
	p.unref()
	return nil
}

// LocalAddr implements net.Conn.
func (p *blockingConn) LocalAddr() net.Addr { return p.local }

// RemoteAddr implements net.Conn.
func (p *blockingConn) RemoteAddr() net.Addr { return p.remote }

// SetReadDeadline implements net.Conn. It interrupts a blocked Read only if t has already passed.
func (p *blockingConn) SetReadDeadline(t time.Time) error {
	p.readDeadline.Store(unixNano(t))
	if !t.IsZero() && !t.After(time.Now()) && p.ref() {
		one := [8]byte{1}
		_, _ = unix.Write(p.wakeFD, one[:])
		p.unref()
	}
	return nil
}

// SetWriteDeadline implements net.Conn.
func (p *blockingConn) SetWriteDeadline(t time.Time) error {
	p.writeDeadline.Store(unixNano(t))
	return nil
}

// SetDeadline implements net.Conn.
func (p *blockingConn) SetDeadline(t time.Time) error {
	return errors.Join(p.SetReadDeadline(t), p.SetWriteDeadline(t))
}

func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}
