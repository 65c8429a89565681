package router

import (
	"net"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// A server that dials a follower gets the reason for the refusal.
func TestFollowerRejectsServer(t *testing.T) {
	l, err := Listen("127.0.0.1:0")
	must(t, err)
	defer l.Close()
	secret := []byte("known to both")
	numbers := make(chan placement.Server, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		server, err := RejectServer(conn, secret)
		if err != nil {
			t.Error(err)
		}
		numbers <- server
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	must(t, err)
	defer conn.Close()
	must(t, link.Authenticate(conn, link.Server, secret, authTimeout))
	_, err = conn.Write(wire.Append(nil, &wire.Frame{Type: wire.Hello, Seq: 1, Session: &wire.Session{Number: 2}}))
	must(t, err)
	frames, err := link.NewReader(conn).Next()
	must(t, err)
	var answer wire.Frame
	must(t, wire.Decode(frames[0], &answer))
	if answer.Type != wire.Refuse || answer.Code != wire.NotServing || !strings.Contains(string(answer.Value), "another router leads") {
		t.Errorf("the server got %+v", answer)
	}
	if n := <-numbers; n != 2 {
		t.Errorf("it was server %d", n)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
