//go:build unix

package link

import (
	"net"
	"syscall"
)

// rawWriter performs non-blocking writes on a socket that the Go runtime manages.
type rawWriter struct {
	raw     syscall.RawConn
	attempt func(fd uintptr) bool // bound once, so that a write allocates nothing
	out     []byte
	wrote   int
	errno   error
}

// tryWriterOf returns nil if conn does not support non-blocking writes.
func tryWriterOf(conn net.Conn) tryWriter {
	var (
		raw syscall.RawConn
		err error
	)
	switch c := conn.(type) {
	case tryWriter:
		return c
	case *net.TCPConn:
		raw, err = c.SyscallConn()
	case *net.UnixConn:
		raw, err = c.SyscallConn()
	default:
		return nil
	}
	if err != nil {
		return nil // already closed; the writer goroutine will get the error
	}
	w := &rawWriter{raw: raw}
	w.attempt = w.try
	return w
}

// TryWrite implements tryWriter.
func (w *rawWriter) TryWrite(b []byte) (int, error) {
	w.out, w.wrote, w.errno = b, 0, nil
	err := w.raw.Write(w.attempt)
	w.out = nil
	if err == nil {
		err = w.errno
	}
	return w.wrote, err
}

// try makes one write attempt. It always returns true: on false the runtime would park the caller until the
// socket is writable.
func (w *rawWriter) try(fd uintptr) bool {
	for {
		n, err := syscall.Write(int(fd), w.out)
		switch err {
		case nil:
			w.wrote = n
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
		default:
			w.errno = err
		}
		return true
	}
}
