//go:build unix

package endpoint

import (
	"errors"
	"net"
	"os"
	"syscall"
)

// ListenForChild returns a listener that only one child process can reach. The child must get stdin as its
// standard input, and dial Parent. For each connection it passes one end of a socket pair, so there is no
// port or file to protect. Closing the listener ends the child's input.
func ListenForChild() (l net.Listener, stdin *os.File, err error) {
	control, stdin, err := SocketPair()
	if err != nil {
		return nil, nil, err
	}
	return childListener{control.(*net.UnixConn)}, stdin, nil
}

type childListener struct{ *net.UnixConn }

func (l childListener) Addr() net.Addr { return l.LocalAddr() }

func (l childListener) Accept() (net.Conn, error) {
	rights := make([]byte, syscall.CmsgSpace(4))
	_, n, _, _, err := l.ReadMsgUnix(make([]byte, 1), rights)
	if err != nil {
		return nil, net.ErrClosed // the child has exited
	}
	if messages, _ := syscall.ParseSocketControlMessage(rights[:n]); len(messages) == 1 {
		if fds, _ := syscall.ParseUnixRights(&messages[0]); len(fds) == 1 {
			return adoptSocket(fds[0])
		}
	}
	return nil, errors.New("the socket of a child process did not arrive")
}

func dialParent() (net.Conn, error) {
	near, far, err := SocketPair()
	if err != nil {
		return nil, err
	}
	defer far.Close()
	if err := syscall.Sendmsg(syscall.Stdin, []byte{0}, syscall.UnixRights(int(far.Fd())), nil, 0); err != nil {
		_ = near.Close()
		return nil, os.NewSyscallError("sendmsg", err)
	}
	return near, nil
}

// SocketPair returns a connection, and its other end for another process.
func SocketPair() (near net.Conn, far *os.File, err error) {
	syscall.ForkLock.RLock() // macOS has no SOCK_CLOEXEC
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	if near, err = adoptSocket(fds[0]); err != nil {
		_ = syscall.Close(fds[1])
		return nil, nil, err
	}
	return near, os.NewFile(uintptr(fds[1]), "socket pair"), nil
}

func adoptSocket(fd int) (net.Conn, error) {
	file := os.NewFile(uintptr(fd), "socket pair")
	defer file.Close()
	return net.FileConn(file)
}
