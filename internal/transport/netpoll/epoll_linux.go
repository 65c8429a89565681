//go:build linux && !portable

package netpoll

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// kernel has the kernel watch sockets. Go's own way to wait for a socket needs a goroutine for each,
// and costs several switches for each message.
type kernel struct {
	epoll  int
	wakeFD int  // an eventfd
	busy   bool // the latest wait was short
	events [256]unix.EpollEvent
	found  [256]*Socket // for each of events

	files struct {
		sync.Mutex
		sockets map[int32]*Socket // by file descriptor
	}
}

func (k *kernel) open() (err error) {
	k.files.sockets = map[int32]*Socket{}
	if k.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	if k.wakeFD, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		unix.Close(k.epoll)
		return os.NewSyscallError("eventfd", err)
	}
	wakeup := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(k.wakeFD)}
	if err = unix.EpollCtl(k.epoll, unix.EPOLL_CTL_ADD, k.wakeFD, &wakeup); err != nil {
		k.release()
		return epollCtlError(err)
	}
	return nil
}

// epollCtlError names the limit behind ENOSPC, whose own text would send an operator to look at the disk.
func epollCtlError(err error) error {
	if err == unix.ENOSPC {
		return fmt.Errorf("epoll_ctl: %w (the sysctl fs.epoll.max_user_watches is exhausted)", err)
	}
	return os.NewSyscallError("epoll_ctl", err)
}

func (k *kernel) release() {
	unix.Close(k.epoll)
	unix.Close(k.wakeFD)
	k.wakeFD = -1
}

// wakeUp ends a wait.
func (k *kernel) wakeUp() {
	one := [8]byte{1}
	_, _ = unix.Write(k.wakeFD, one[:])
}

func (k *kernel) hush() {
	var rings [8]byte
	_, _ = unix.Read(k.wakeFD, rings[:])
}

// wait queues the sockets that can be read. If idle, it waits for one, or for the bell.
func (l *Loop) wait(idle bool) {
	limit := time.Duration(0)
	if idle && l.busy && spared() {
		limit = patience
	}
	n := l.lookFor(limit)
	for n == 0 && idle {
		began := time.Now()
		var err error
		if n, err = unix.EpollWait(l.epoll, l.events[:], -1); err != nil && err != unix.EINTR {
			panic("sockets: " + err.Error())
		}
		n = max(n, 0)
		l.busy = time.Since(began) < patience
	}
	if n == 0 {
		return
	}
	l.files.Lock()
	for i := range l.events[:n] {
		l.found[i] = l.files.sockets[l.events[i].Fd]
	}
	l.files.Unlock()
	for i, s := range l.found[:n] {
		events := l.events[i].Events
		if s == nil { // the bell, or closed meanwhile
			l.hush()
			continue
		}
		if events&^unix.EPOLLIN != 0 {
			s.unblock()
		}
		if s.watched && events&^unix.EPOLLOUT != 0 {
			s.told = s.told || !s.queued
			l.enqueue(s)
		}
	}
	clear(l.found[:n])
}

// lookFor waits so long at most, and the Go scheduler need not know of it: see Dedicate.
func (k *kernel) lookFor(limit time.Duration) int {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(k.epoll),
		uintptr(unsafe.Pointer(&k.events[0])), uintptr(len(k.events)), uintptr(limit.Milliseconds()), 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}
