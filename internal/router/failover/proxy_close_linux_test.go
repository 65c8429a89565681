package failover

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// proxyRig has the two outer ends of a proxied connection.
type proxyRig struct {
	follower       Router
	client, leader *net.TCPConn
	ended          atomic.Bool
}

func startProxy(t *testing.T) *proxyRig {
	rig := new(proxyRig)
	var conn, to *net.TCPConn
	conn, rig.client = connectPair(t)
	to, rig.leader = connectPair(t)
	require.NoError(t, conn.SetWriteBuffer(1<<20))
	require.NoError(t, rig.client.SetReadBuffer(32<<10))
	r := &rig.follower
	r.mu.proxied = map[net.Conn]proxied{}
	r.tasks.Go(func() {
		r.proxy(conn, to, 0)
		rig.ended.Store(true)
	})
	t.Cleanup(func() {
		rig.client.Close()
		rig.leader.Close()
		r.tasks.Wait()
	})
	return rig
}

// flood writes until the connection fails.
func flood(conn net.Conn) {
	for b := make([]byte, 64<<10); ; {
		if _, err := conn.Write(b); err != nil {
			return
		}
	}
}

func TestResetEndsAProxyUnderBackpressure(t *testing.T) {
	t.Parallel()
	rig := startProxy(t)
	go flood(rig.leader)
	go flood(rig.client)
	require.Eventually(t, "both directions to be full", func() bool {
		return netpoll.InspectPeer(rig.leader).UnsentBytes > 1<<20 && netpoll.InspectPeer(rig.client).UnsentBytes > 1<<20
	})
	rig.client.Close()
	require.Eventually(t, "the end of the proxy", rig.ended.Load)
}

// The leader closes, as after QUIT or CLIENT KILL, and the client neither reads nor sends.
func TestSilentClientDoesNotKeepItsProxy(t *testing.T) {
	t.Parallel()
	const size = 200 << 10
	rig, began := startProxy(t), time.Now()
	require.Success(t)(rig.leader.Write(make([]byte, size)))
	rig.leader.Close()
	require.Eventually(t, "the end of the proxy", rig.ended.Load)
	if time.Since(began) < lingerLimit {
		t.Error("the follower did not wait for the client")
	}
	n, err := io.Copy(io.Discard, rig.client)
	require.NoError(t, err)
	require.Equal(t, n, size)
}

func TestEvictedClientDoesNotKeepItsProxy(t *testing.T) {
	t.Parallel()
	rig := startProxy(t)
	go flood(rig.leader)
	require.Eventually(t, "the output to be full", func() bool { return netpoll.InspectPeer(rig.leader).UnsentBytes > 1<<20 })
	require.NoError(t, rig.leader.SetLinger(0)) // as when its kernel gives up
	rig.leader.Close()
	require.Eventually(t, "the end of the proxy", func() bool {
		rig.follower.closeAbandonedClients()
		return rig.ended.Load()
	})
}
