package respserver

import (
	"net"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/test/require"
)

func (x *fakeIndexer) WriterHold() *resp.Hold           { return x.hold.Load() }
func (x *fakeIndexer) AfterHold(_ *resp.Hold, f func()) { x.held <- f }

// A hold delays only a heavy writer of its keys, and keeps the commands of one that has closed its side.
func TestHoldDelaysAHeavyWriter(t *testing.T) {
	s, x := startSearchPort(t, nil)
	x.hold.Store(&resp.Hold{Prefixes: []string{"a:"}})
	heavy, other := dial(t, s), dial(t, s)
	heavy.send(strings.Repeat("SET a:1 x\r\n", 4) + "SET a:1 y\r\n")
	heavy.want("+OK", "+OK", "+OK", "+OK")
	wake := <-x.held
	require.NoError(t, heavy.conn.(*net.TCPConn).CloseWrite())
	for range 10 {
		other.expect("SET b:1 x\r\nGET a:1", "+OK", "$1", "x")
	}
	other.expect("SET a:2 x", "+OK")

	x.hold.Store(nil)
	wake()
	heavy.want("+OK")
	other.expect("GET a:1", "$1", "y")
}

func TestHoldCountsQueuedWrites(t *testing.T) {
	s, x := startSearchPort(t, nil)
	x.hold.Store(&resp.Hold{Prefixes: []string{""}})
	c := dial(t, s)
	c.expect("MULTI", "+OK")
	c.send(strings.Repeat("SET k v\r\n", 5))
	c.want("+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED")
	wake := <-x.held
	x.hold.Store(&resp.Hold{Prefixes: []string{""}}) // another hold counts anew
	wake()
	c.want("+QUEUED")
}
