//go:build linux && !portable

package netpoll

import (
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// aio makes many reads or writes of sockets with one system call (io_submit). None of them waits, for
// the sockets are set not to block.
//
// Linux has two interfaces for this. io_uring is the newer one, but containers may not use it.
type aio struct {
	context uintptr // 0: there is none that works, and run makes a system call for each
	n       int     // calls that were added
	calls   [aioMost]aioCall
	list    [aioMost]*aioCall
	events  [aioMost]aioEvent
	results [aioMost]int64 // by the order of add: bytes, or an error's number below zero
}

// aioMost is how many calls are made at once.
const aioMost = 128

// aioCall is Linux' struct iocb.
type aioCall struct {
	index  uint64 // comes back with the event
	_      uint64
	opcode uint16
	_      int16
	fd     uint32
	buf    uintptr
	length uint64
	_      [3]uint64
}

// aioEvent is Linux' struct io_event.
type aioEvent struct {
	index, _ uint64
	result   int64
	_        int64
}

// The opcodes IOCB_CMD_PREAD and IOCB_CMD_PWRITE.
const (
	aioRead  = 0
	aioWrite = 1
)

// idle are those that nobody uses now. They are kept, for the system takes 30 ms to let go of one.
var idle struct {
	sync.Mutex
	list []*aio
}

// takeAIO gives one to the caller, until done.
func takeAIO() *aio {
	idle.Lock()
	defer idle.Unlock()
	if n := len(idle.list); n > 0 {
		a := idle.list[n-1]
		idle.list = idle.list[:n-1]
		return a
	}
	a := new(aio)
	for i := range a.calls {
		a.list[i] = &a.calls[i]
	}
	if aioWorks() {
		a.setUp()
	}
	return a
}

func (a *aio) setUp() {
	if _, _, errno := syscall.RawSyscall(unix.SYS_IO_SETUP, aioMost, uintptr(unsafe.Pointer(&a.context)), 0); errno != 0 {
		a.context = 0
	}
}

// aioWorks tries once whether a byte passes through a socket this way. Some systems take such calls,
// and fail each that is for a socket. Others deny one of the system calls.
var aioWorks = sync.OnceValue(func() bool {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	a := new(aio)
	a.list[0] = &a.calls[0]
	a.setUp()
	for i, opcode := range [...]uint16{aioWrite, aioRead} {
		a.n = 0
		a.add(opcode, pair[i], tried[:])
		if a.submit() != 1 {
			return false
		}
		if a.collect(1); a.results[0] != 1 {
			return false
		}
	}
	return true
})

var tried [1]byte // not on a stack, which may move

func (a *aio) done() {
	idle.Lock()
	idle.list = append(idle.list, a)
	idle.Unlock()
}

// add has a call made by run. Its bytes must stay where they are, and in use, until then.
func (a *aio) add(opcode uint16, fd int, b []byte) {
	a.calls[a.n] = aioCall{
		index: uint64(a.n), opcode: opcode, fd: uint32(fd),
		buf: uintptr(unsafe.Pointer(unsafe.SliceData(b))), length: uint64(len(b)),
	}
	a.n++
}

// run makes the calls, and gives their results until the next add.
func (a *aio) run() []int64 {
	made := a.submit()
	for i := made; i < a.n; i++ {
		a.results[i] = a.calls[i].alone()
	}
	a.collect(made)
	n := a.n
	a.n = 0
	return a.results[:n]
}

// submit gives the calls to the system, and tells how many it took.
func (a *aio) submit() (made int) {
	for made < a.n && a.context != 0 {
		more, _, errno := syscall.RawSyscall(unix.SYS_IO_SUBMIT, a.context, uintptr(a.n-made), uintptr(unsafe.Pointer(&a.list[made])))
		if errno != 0 {
			break
		}
		made += int(more)
	}
	return made
}

// alone makes the call by itself.
func (c *aioCall) alone() int64 {
	call := uintptr(unix.SYS_READ)
	if c.opcode == aioWrite {
		call = unix.SYS_WRITE
	}
	for {
		switch n, _, errno := syscall.RawSyscall(call, uintptr(c.fd), c.buf, uintptr(c.length)); errno {
		case 0:
			return int64(n)
		case syscall.EINTR:
		default:
			return -int64(errno)
		}
	}
}

// collect takes the results of the first calls, which the system has made. If it keeps them back,
// nobody knows what those sockets have taken or given: each gets an error, and the context is not
// used again.
func (a *aio) collect(made int) {
	for got := 0; got < made; {
		left := uintptr(made - got)
		n, _, errno := syscall.RawSyscall6(unix.SYS_IO_GETEVENTS, a.context, left, left, uintptr(unsafe.Pointer(&a.events)), 0, 0)
		if errno == syscall.EINTR {
			continue
		} else if errno != 0 {
			a.context = 0
			for i := range made {
				a.results[i] = -int64(syscall.EIO)
			}
			return
		}
		for _, e := range a.events[:n] {
			a.results[e.index] = e.result
		}
		got += int(n)
	}
}

// outcome is a result as descriptor.call tells it.
func outcome(result int64) (int, error) {
	if result < 0 {
		return 0, syscall.Errno(-result)
	}
	return int(result), nil
}
