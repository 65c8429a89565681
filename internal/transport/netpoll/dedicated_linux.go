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

// patience is for how long a wait for sockets keeps its processor, if the one before was as short.
var patience time.Duration

// Dedicate is for a program that does little but serve sockets. It calls it before anything else.
//
// When a goroutine waits, the Go scheduler looks for others, puts threads to sleep, and has one that
// watches the rest every 20 µs. A busy server is asked again after some 100 µs, so that took a sixth
// of its time. With Dedicate, the scheduler does not hear of a wait that is shorter than 5 ms, unless
// the other goroutines would be without a processor.
//
// A process with several routers or servers must not call it: they would wait for each other.
func Dedicate() {
	patience = 5 * time.Millisecond // after 10 the scheduler would interrupt it
}

// spared reports whether there is another processor than the one that a wait would keep. It is looked
// up each time, for the limits of a container can change.
func spared() bool { return runtime.GOMAXPROCS(0) > 1 }

// blockingConn is a connection with one reader, which waits as Dedicate says.
type blockingConn struct {
	descriptor
	local, remote net.Addr
	closed        atomic.Bool
	busy          bool         // of the reader: the latest wait was short
	bell          int          // an eventfd that ends the reader's wait
	reads, writes atomic.Int64 // deadlines, Unix time in nanoseconds; 0: none
}

// Patient takes a connection over from the Go runtime if the program called Dedicate. It is closed
// if that fails. One goroutine may read it.
func Patient(conn *net.TCPConn) (net.Conn, error) {
	if patience == 0 {
		return conn, nil
	}
	p := &blockingConn{local: conn.LocalAddr(), remote: conn.RemoteAddr()}
	if err := p.take(conn); err != nil {
		return nil, err
	}
	var err error
	if p.bell, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		unix.Close(p.fd)
		return nil, os.NewSyscallError("eventfd", err)
	}
	return p, nil
}

func (p *blockingConn) unuse() {
	if p.leave() {
		unix.Close(p.fd)
		unix.Close(p.bell)
	}
}

// Read implements net.Conn.
func (p *blockingConn) Read(b []byte) (int, error) {
	if !p.use() {
		return 0, net.ErrClosed
	}
	defer p.unuse()
	for brief := p.busy; ; brief = false {
		if err := p.expired(&p.reads); err != nil {
			return 0, err
		}
		n, err := p.call(unix.SYS_READ, b)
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

// awaitInput waits until there is something to read, or until the bell is rung, the deadline comes,
// or the patience ends if it is to be brief.
func (p *blockingConn) awaitInput(brief bool) {
	files := [...]unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLIN}, {Fd: int32(p.bell), Events: unix.POLLIN}}
	if brief && spared() {
		limit := unix.NsecToTimespec(int64(patience))
		_, _, _ = syscall.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&files)), uintptr(len(files)),
			uintptr(unsafe.Pointer(&limit)), 0, 0, 0)
	} else {
		began := time.Now()
		_, _ = unix.Poll(files[:], p.millisUntil(&p.reads))
		p.busy = time.Since(began) < patience
	}
	if files[1].Revents != 0 {
		var rings [8]byte
		_, _ = unix.Read(p.bell, rings[:])
	}
}

// millisUntil is how long to wait for a deadline, rounded up; -1: for ever.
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

// TryWrite writes what the socket takes now, which may be nothing.
func (p *blockingConn) TryWrite(b []byte) (int, error) {
	if !p.use() {
		return 0, net.ErrClosed
	}
	defer p.unuse()
	n, err := p.call(unix.SYS_WRITE, b)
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
			err = p.awaitRoom()
		}
	}
	return done, err
}

// lookMillis is how often a Write that waits looks whether its deadline was changed.
const lookMillis = 100

func (p *blockingConn) awaitRoom() error {
	if !p.use() {
		return net.ErrClosed
	}
	defer p.unuse()
	limit := p.millisUntil(&p.writes)
	if limit < 0 || limit > lookMillis {
		limit = lookMillis
	}
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(p.fd), Events: unix.POLLOUT}}, limit)
	return p.expired(&p.writes)
}

// Close implements net.Conn.
func (p *blockingConn) Close() error {
	if p.closed.Swap(true) {
		return net.ErrClosed
	}
	_ = unix.Shutdown(p.fd, unix.SHUT_RDWR) // whoever waits for it is told at once
	p.unuse()
	return nil
}

// LocalAddr implements net.Conn.
func (p *blockingConn) LocalAddr() net.Addr { return p.local }

// RemoteAddr implements net.Conn.
func (p *blockingConn) RemoteAddr() net.Addr { return p.remote }

// SetReadDeadline implements net.Conn. A Read under way takes note of it if the time is over.
func (p *blockingConn) SetReadDeadline(t time.Time) error {
	p.reads.Store(unixNano(t))
	if !t.IsZero() && !t.After(time.Now()) && p.use() {
		one := [8]byte{1}
		_, _ = unix.Write(p.bell, one[:])
		p.unuse()
	}
	return nil
}

// SetWriteDeadline implements net.Conn.
func (p *blockingConn) SetWriteDeadline(t time.Time) error {
	p.writes.Store(unixNano(t))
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
