//go:build linux && !portable

package netpoll

import (
	"fmt"
	"net"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Kernel makes the system calls of one Loop and its sockets, so that a test can simulate them. Only Poll blocks.
type Kernel interface {
	// Adopt returns a descriptor for conn that the Go runtime does not poll. It always closes conn.
	Adopt(conn net.Conn) (fd int, err error)
	// Transfer makes one read or write. If that would block, it returns ErrAgain.
	Transfer(d Direction, fd int, b []byte) (int, error)
	// TransferAll is Transfer for at most 128 sockets, in their order.
	TransferAll(d Direction, transfers []Transfer)
	// WriteVector writes the concatenation of at most MaxVector buffers, or a part of it, possibly none.
	WriteVector(fd int, buffers [][]byte) (int, error)
	// QueuedBytes returns the result of an ioctl such as SIOCINQ, or 0 if that fails.
	QueuedBytes(fd int, request uint) int
	Shutdown(fd, how int)
	Close(fd int)

	// Watch changes the epoll events that Poll reports for a socket.
	Watch(fd int, before, now uint32) error
	// Poll returns the current events, which are valid until the next call. If block is set, it waits for an
	// event or for WakeUp.
	Poll(block bool) []unix.EpollEvent
	WakeUp()
	// Release follows the last call of Poll.
	Release()
}

// Direction is that of a Transfer. Its values are the opcodes IOCB_CMD_PREAD and IOCB_CMD_PWRITE.
type Direction uint16

// The directions.
const (
	Receive Direction = 0
	Send    Direction = 1
)

// Transfer is one read or write of Kernel.TransferAll, which sets N and Err.
type Transfer struct {
	FD     int
	Buffer []byte
	N      int
	Err    error
}

// linuxKernel watches sockets with epoll. The Go runtime's poller needs a goroutine per socket, and costs
// several context switches per message.
type linuxKernel struct {
	epoll  int
	wakeFD int  // an eventfd
	busy   bool // the last wait was short
	events [256]unix.EpollEvent
}

func openKernel() (k *linuxKernel, err error) {
	k = new(linuxKernel)
	if k.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if k.wakeFD, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		unix.Close(k.epoll)
		return nil, os.NewSyscallError("eventfd", err)
	}
	if err = k.Watch(k.wakeFD, 0, unix.EPOLLIN); err != nil {
		k.Release()
		return nil, err
	}
	return k, nil
}

func (*linuxKernel) Adopt(conn net.Conn) (int, error) { return detachDescriptor(conn) }

func (*linuxKernel) Transfer(d Direction, fd int, b []byte) (int, error) { return transfer(d, fd, b) }

func (*linuxKernel) TransferAll(d Direction, transfers []Transfer) {
	if len(transfers) > 1 {
		a := acquireAIO()
		transfers = transfers[a.run(d, transfers):]
		a.release()
	}
	for i := range transfers {
		t := &transfers[i]
		t.N, t.Err = transfer(d, t.FD, t.Buffer)
	}
}

func (*linuxKernel) WriteVector(fd int, buffers [][]byte) (int, error) {
	return writeVector(fd, buffers)
}

func (*linuxKernel) QueuedBytes(fd int, request uint) int {
	n, err := unix.IoctlGetInt(fd, request)
	if err != nil {
		return 0
	}
	return n
}

func (*linuxKernel) Shutdown(fd, how int) { _ = unix.Shutdown(fd, how) }

func (*linuxKernel) Close(fd int) { unix.Close(fd) }

// Watch removes a socket without any events from the epoll set, which would otherwise report a broken
// connection over and over.
func (k *linuxKernel) Watch(fd int, before, now uint32) error {
	op := unix.EPOLL_CTL_MOD
	switch {
	case before == 0:
		op = unix.EPOLL_CTL_ADD
	case now == 0:
		op = unix.EPOLL_CTL_DEL
	}
	err := unix.EpollCtl(k.epoll, op, fd, &unix.EpollEvent{Fd: int32(fd), Events: now})
	if err == unix.ENOSPC { // its own text would send an operator to look at the disk
		return fmt.Errorf("epoll_ctl: %w (the sysctl fs.epoll.max_user_watches is exhausted)", err)
	}
	return os.NewSyscallError("epoll_ctl", err)
}

func (k *linuxKernel) Poll(block bool) []unix.EpollEvent {
	if block {
		yieldAfterWakeup()
	}
	limit := time.Duration(0)
	if block && k.busy && hasSpareProc() {
		limit = rawWaitLimit
	}
	n := k.rawEpollWait(limit)
	for n == 0 && block {
		began := time.Now()
		var err error
		if n, err = unix.EpollWait(k.epoll, k.events[:], -1); err != nil && err != unix.EINTR {
			panic("sockets: " + err.Error())
		}
		n = max(n, 0)
		k.busy = time.Since(began) < rawWaitLimit
	}
	for _, e := range k.events[:n] {
		if int(e.Fd) == k.wakeFD {
			var counter [8]byte
			_, _ = unix.Read(k.wakeFD, counter[:])
		}
	}
	return k.events[:n]
}

// rawEpollWait waits for at most limit, without notifying the Go scheduler: see Dedicate.
func (k *linuxKernel) rawEpollWait(limit time.Duration) int {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(k.epoll),
		uintptr(unsafe.Pointer(&k.events[0])), uintptr(len(k.events)), uintptr(limit.Milliseconds()), 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}

func (k *linuxKernel) WakeUp() {
	one := [8]byte{1}
	_, _ = unix.Write(k.wakeFD, one[:])
}

func (k *linuxKernel) Release() {
	unix.Close(k.epoll)
	unix.Close(k.wakeFD)
	k.wakeFD = -1
}
