//go:build !unix

package endpoint

import (
	"errors"
	"net"
	"os"
)

// ListenForChild fails, because this system cannot pass sockets between processes.
func ListenForChild() (l net.Listener, stdin *os.File, err error) {
	return nil, nil, errors.ErrUnsupported
}

// SocketPair fails for the same reason.
func SocketPair() (near net.Conn, far *os.File, err error) { return nil, nil, errors.ErrUnsupported }

func dialParent() (net.Conn, error) { return nil, errors.ErrUnsupported }
