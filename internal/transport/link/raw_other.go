//go:build !unix

package link

import "net"

func tryWriterOf(conn net.Conn) tryWriter {
	w, _ := conn.(tryWriter)
	return w
}
