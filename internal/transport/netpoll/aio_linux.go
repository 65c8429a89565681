//go:build linux && !portable

package netpoll

import (
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// aio performs many socket reads or writes with one system call (Linux AIO, io_submit). None blocks,
// because the sockets are non-blocking.
//
// Rejected: io_uring, which is newer but often forbidden in containers.
type aio struct {
	context uintptr // 0 = AIO is unavailable
	calls   [maxGroup]aioCall
	list    [maxGroup]*aioCall
	events  [maxGroup]aioEvent
}

// aioCall is Linux's struct iocb.
type aioCall struct {
	index  uint64 // returned in the event
	_      uint64
	opcode Direction
	_      int16
	fd     uint32
	buf    uintptr
	length uint64
	_      [3]uint64
}

// aioEvent is Linux's struct io_event.
type aioEvent struct {
	index, _ uint64
	result   int64
	_        int64
}

// aioPool holds unused AIO contexts. They are never destroyed, since that takes the kernel 30 ms.
var aioPool struct {
	sync.Mutex
	list []*aio
}

// acquireAIO returns a context for the caller's exclusive use until release.
func acquireAIO() *aio {
	aioPool.Lock()
	defer aioPool.Unlock()
	if n := len(aioPool.list); n > 0 {
		a := aioPool.list[n-1]
		aioPool.list = aioPool.list[:n-1]
		return a
	}
	if aioWorks() {
		return newAIO()
	}
	return new(aio)
}

func newAIO() *aio {
	a := new(aio)
	for i := range a.calls {
		a.list[i] = &a.calls[i]
	}
	if _, _, errno := syscall.RawSyscall(unix.SYS_IO_SETUP, maxGroup, uintptr(unsafe.Pointer(&a.context)), 0); errno != 0 {
		a.context = 0
	}
	return a
}

// aioTestByte is not on a stack, which could move after its address was taken.
var aioTestByte [1]byte

// aioWorks tests once whether AIO can pass a byte through a socket. Some systems accept the submission but
// fail every socket operation. Others deny one of the system calls.
var aioWorks = sync.OnceValue(func() bool {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	a := newAIO()
	for i, d := range [...]Direction{Send, Receive} {
		oneByte := []Transfer{{FD: pair[i], Buffer: aioTestByte[:]}}
		if a.run(d, oneByte) != 1 || oneByte[0].N != 1 {
			return false
		}
	}
	return true
})

func (a *aio) release() {
	aioPool.Lock()
	aioPool.list = append(aioPool.list, a)
	aioPool.Unlock()
}

// run makes as many of the transfers as the kernel accepts, from the first, and returns their number.
func (a *aio) run(d Direction, transfers []Transfer) (made int) {
	for i, t := range transfers {
		a.calls[i] = aioCall{
			index: uint64(i), opcode: d, fd: uint32(t.FD),
			buf: uintptr(unsafe.Pointer(unsafe.SliceData(t.Buffer))), length: uint64(len(t.Buffer)),
		}
	}
	for made < len(transfers) && a.context != 0 {
		left := uintptr(len(transfers) - made)
		more, _, errno := syscall.RawSyscall(unix.SYS_IO_SUBMIT, a.context, left, uintptr(unsafe.Pointer(&a.list[made])))
		if errno != 0 {
			break
		}
		made += int(more)
	}
	a.collect(transfers[:made])
	return made
}

// collect fetches the results of the submitted transfers. If that fails, the number of bytes transferred
// on each socket is unknown, so each gets EIO and the context is not used again.
func (a *aio) collect(transfers []Transfer) {
	for got := 0; got < len(transfers); {
		left := uintptr(len(transfers) - got)
		n, _, errno := syscall.RawSyscall6(unix.SYS_IO_GETEVENTS, a.context, left, left, uintptr(unsafe.Pointer(&a.events)), 0, 0)
		if errno == syscall.EINTR {
			continue
		} else if errno != 0 {
			a.context = 0
			for i := range transfers {
				transfers[i].N, transfers[i].Err = 0, syscall.EIO
			}
			return
		}
		for _, e := range a.events[:n] {
			if t := &transfers[e.index]; e.result < 0 {
				t.Err = syscall.Errno(-e.result)
			} else {
				t.N = int(e.result)
			}
		}
		got += int(n)
	}
}
