package router

import (
	"errors"
	"net"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// RejectServer performs the handshake with a server that has dialed a follower, refuses the session, and
// returns the server's number.
func RejectServer(conn net.Conn, secret []byte) (placement.Server, error) {
	open, err := authenticateServer(conn, secret)
	if err != nil {
		conn.Close()
		return 0, err
	}
	defer open.Close()
	in := link.NewReader(open)
	in.SetIdleTimeout(helloTimeout)
	frames, err := in.Next()
	if err != nil {
		return 0, err
	}
	var hello wire.Frame
	if err := wire.Decode(frames[0], &hello); err != nil {
		return 0, err
	}
	if hello.Type != wire.Hello || hello.Session.Number >= placement.MaxServers {
		return 0, errors.New("the first frame is not a Hello with a valid server number")
	}
	_, err = open.Write(wire.Append(nil, &wire.Frame{Type: wire.Refuse, Seq: 1, Code: wire.NotServing, Value: []byte("another router leads")}))
	return hello.Session.Number, err
}
