package raftnode

import (
	"net"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// A member may restart while the one with the lower number waits for its call. The hello of its old process must
// then open no session, or its volume would be fenced as an older copy of itself.
func TestNoSessionBeginsWithAHelloFromBeforeTheWait(t *testing.T) {
	x := newTestGroup(t)
	x.start(1)
	hello := *x.hosts[1].hello.Load()
	x.stop(1)
	l, err := net.Listen("tcp", x.addresses[1])
	require.NoError(t, err)
	defer l.Close()
	x.start(0)
	answer := func(h raftcore.Hello) (frame, error) {
		conn, err := l.Accept()
		require.NoError(t, err)
		defer conn.Close()
		open, err := link.Accept(conn, link.Called, x.hosts[0].cfg.Secret, require.WaitLimit)
		if err != nil {
			return frame{}, err
		}
		return exchangeFirstFrames(open, helloFrame(h), time.Now().Add(require.WaitLimit))
	}
	var kinds []byte
	require.Eventually(t, "a call that opens a session", func() bool {
		first, err := answer(hello)
		if err == nil { // a starved caller may give up
			kinds = append(kinds, first.kind)
		}
		return err == nil && first.kind == kindHello
	})
	require.Equal(t, kinds[0], kindAttach)
}
