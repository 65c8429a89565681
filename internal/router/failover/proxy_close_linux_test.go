package failover

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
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

// Only a client whose connection to the leader is gone counts as abandoned, however long it has not read.
func TestSlowClientKeepsItsProxy(t *testing.T) {
	r := New(Config{})
	conn, _ := connectPair(t)
	to, _ := connectPair(t)
	output := &clientOutput{conn: conn, abandoned: readProgress{ackedAt: time.Now().Add(-time.Hour)}}
	output.writing.Store(true)
	r.mu.proxied[conn] = proxied{conn: conn, to: to, output: output}
	r.closeAbandonedClients()
	require.Success(t)(conn.Write([]byte{1}))
}

// onceFailingWriter fails its second write only.
type onceFailingWriter struct {
	bytes.Buffer
	writes int
}

func (w *onceFailingWriter) Write(b []byte) (int, error) {
	if w.writes++; w.writes == 2 {
		return 0, net.ErrClosed
	}
	return w.Buffer.Write(b)
}

// An error would reset the client's connection, and discard the replies that it is still reading.
func TestInputIsDroppedWhileTheClientReadsItsLastReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, output := new(onceFailingWriter), new(clientOutput)
		input := &leaderInput{to: leader, output: output}
		require.Success(t)(io.WriteString(input, "QUIT\r\n"))
		for range 5 {
			require.Success(t)(io.WriteString(input, "PING\r\n"))
			<-time.After(lingerLimit / 2)
			require.Success(t)(io.WriteString(input, "PING\r\n"))
			output.written.Add(1)
		}
		require.Success(t)(io.WriteString(input, "PING\r\n"))
		<-time.After(2 * lingerLimit)
		_, err := io.WriteString(input, "PING\r\n")
		require.ErrorIs(t, err, errNotReading)
		require.Equal(t, leader.String(), "QUIT\r\n")
	})
}

// A busy client sends further commands before it reads. If one of them fails, it drops the unread replies. A drain
// may come before the leader's close, when this router stops, or after it, when the leader has changed.
//
//test:timing
func TestBusyClientOfAFollowerReadsItsLastReply(t *testing.T) {
	for _, drainsFirst := range []bool{false, true} {
		rig := startProxy(t)
		drain := func() {
			rig.follower.mu.Lock()
			defer rig.follower.mu.Unlock()
			rig.follower.drainProxiedLocked(-1, stopDrain)
		}
		require.Success(t)(io.WriteString(rig.client, "?"))
		require.Success(t)(rig.leader.Read(make([]byte, 1)))
		if drainsFirst {
			drain()
		}
		require.Success(t)(io.WriteString(rig.leader, "+OK\r\n"))
		began := time.Now()
		require.NoError(t, rig.leader.CloseWrite())
		require.Success(t)(io.Copy(io.Discard, rig.leader))
		require.Equal(t, rig.ended.Load(), false) // the leader does not wait for the linger
		for range 10 {
			<-time.After(3 * time.Millisecond)
			drain()
			require.Success(t)(io.WriteString(rig.client, "PING\r\n"))
		}
		replies, err := io.ReadAll(rig.client)
		require.NoError(t, err)
		require.Equal(t, string(replies), "+OK\r\n")
		require.Eventually(t, "the end of the proxy, although the client never closes", rig.ended.Load)
		if took := time.Since(began); took < respserver.LingerTimeout || took > 2*respserver.LingerTimeout {
			t.Errorf("the proxy ended after %v", took)
		}
	}
}
