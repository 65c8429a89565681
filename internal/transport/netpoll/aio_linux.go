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
	context uintptr // 0 = AIO is unavailable, and run makes one system call per operation
	n       int     // number of queued operations
	calls   [maxAIOBatch]aioCall
	buffers [maxAIOBatch][]byte // keeps them alive, which the addresses in calls do not
	list    [maxAIOBatch]*aioCall
	events  [maxAIOBatch]aioEvent
	results [maxAIOBatch]int64 // in the order of add: a byte count, or a negated errno
}

// maxAIOBatch is the maximum number of operations per submission.
const maxAIOBatch = 128

// aioCall is Linux's struct iocb.
type aioCall struct {
	index  uint64 // returned in the event
	_      uint64
	opcode uint16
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

// The opcodes IOCB_CMD_PREAD and IOCB_CMD_PWRITE.
const (
	aioRead  = 0
	aioWrite = 1
)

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
	if _, _, errno := syscall.RawSyscall(unix.SYS_IO_SETUP, maxAIOBatch, uintptr(unsafe.Pointer(&a.context)), 0); errno != 0 {
		a.context = 0
	}
}

// aioWorks tests once whether AIO can pass a byte through a socket. Some systems accept the submission but
// fail every socket operation. Others deny one of the system calls.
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
		a.add(opcode, pair[i], make([]byte, 1))
		if a.submit() != 1 {
			return false
		}
		if a.collect(1); a.results[0] != 1 {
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

// add queues an operation for run.
func (a *aio) add(opcode uint16, fd int, b []byte) {
	a.calls[a.n] = aioCall{
		index: uint64(a.n), opcode: opcode, fd: uint32(fd),
		buf: uintptr(unsafe.Pointer(unsafe.SliceData(b))), length: uint64(len(b)),
	}
	a.buffers[a.n] = b
	a.n++
}

// run performs the queued operations. Their results are valid until the next add.
func (a *aio) run() []int64 {
	made := a.submit()
	for i := made; i < a.n; i++ {
		a.results[i] = a.calls[i].runDirect()
	}
	a.collect(made)
	n := a.n
	clear(a.buffers[:n])
	a.n = 0
	return a.results[:n]
}

// submit passes the operations to the kernel, and returns how many it accepted.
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

// runDirect performs the operation with a plain read or write system call.
func (c *aioCall) runDirect() int64 {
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

// collect fetches the results of the submitted operations. If that fails, the number of bytes transferred
// on each socket is unknown, so each operation gets EIO and the context is not used again.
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

// decodeResult converts an AIO result to the form that descriptor.call returns.
func decodeResult(result int64) (int, error) {
	if result < 0 {
		return 0, syscall.Errno(-result)
	}
	return int(result), nil
}
