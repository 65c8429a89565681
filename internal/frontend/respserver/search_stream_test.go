package respserver

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// makeLongReply returns a reply far above the buffers of a socket. Its last slice is a line feed.
func makeLongReply() string { return "+" + strings.Repeat("x", 128*indexerlink.SliceBytes-2) + "\r\n" }

// beginLongReply sends commands with one search, and returns when the first slice of its reply is relayed.
func beginLongReply(t *testing.T, k *testClient, x *fakeIndexer, commands string) *question {
	k.send(commands)
	q := <-x.asked
	q.replies <- makeLongReply()
	require.Eventually(t, "the first slice", func() bool { return q.relayed.Load() > 0 })
	return q
}

func (k *testClient) wantLongReply(t *testing.T) {
	t.Helper()
	want := makeLongReply()
	got := make([]byte, len(want))
	require.Success(t)(io.ReadFull(k.in, got))
	require.Equal(t, string(got) == want, true)
}

func TestUnreadSearchReplyDelaysNoOther(t *testing.T) {
	s, x := startSearchPort(t, func(c *Config) { c.Settings.ReplyBytes, c.Limits.MaxReply = 1<<20, 1<<20 })
	slow, fast := dial(t, s), dial(t, s)
	q := beginLongReply(t, slow, x, "PING\r\nFT.SEARCH i *\r\nECHO after\r\n")
	beginLongReply(t, fast, x, "FT.SEARCH i *\r\n")
	fast.wantLongReply(t)
	require.NoError(t, q.ctx.Err())
	if used := s.Stats().ReplyBytes; used > 4*indexerlink.SliceBytes {
		t.Errorf("an unread reply takes %d bytes", used)
	}
	slow.want("+PONG")
	slow.wantLongReply(t)
	slow.want("$5", "after")
}

func TestMessagesWaitBehindALongSearchReply(t *testing.T) {
	s, x := startSearchPort(t, nil)
	k := dial(t, s)
	k.send("HELLO 3\r\nSUBSCRIBE c\r\nPING\r\n")
	for k.line() != "+PONG" {
	}
	beginLongReply(t, k, x, "FT.SEARCH i *\r\n")
	require.Success(t)(k.in.Peek(1))
	dial(t, s).expect("PUBLISH c m", ":1")
	k.wantLongReply(t)
	k.want(">3", "$7", "message", "$1", "c", "$1", "m")
}

func TestSuppressedLongSearchHasNoReply(t *testing.T) {
	s, x := startSearchPort(t, nil)
	k := dial(t, s)
	beginLongReply(t, k, x, "CLIENT REPLY SKIP\r\nFT.SEARCH i *\r\nPING\r\n")
	k.want("+PONG")
}

func TestFailureInsideASearchReplyClosesTheConnection(t *testing.T) {
	s, x := startSearchPort(t, nil)
	k := dial(t, s)
	beginLongReply(t, k, x, "FT.SEARCH i *\r\nSET k v\r\n").fails <- indexerlink.ErrClosed
	got, err := io.ReadAll(k.in)
	require.NoError(t, err)
	require.Equal(t, strings.TrimRight(string(got), "x"), "+")
	dial(t, s).expect("EXISTS k", ":0")
}

func TestLongSearchReplyEndsWithItsClient(t *testing.T) {
	s, x := startSearchPort(t, disableReaper)
	leaving := dial(t, s)
	q := beginLongReply(t, leaving, x, "FT.SEARCH i *\r\n")
	require.NoError(t, leaving.conn.Close())
	require.Eventually(t, "the end of a closed client's reply", func() bool { return q.ctx.Err() != nil && s.ConnCount() == 0 })

	q = beginLongReply(t, dial(t, s), x, "FT.SEARCH i *\r\n")
	now := monoMillis()
	require.Eventually(t, "the end of a stalled client's reply", func() bool {
		checkStalls(s, &now, 60)
		return q.ctx.Err() != nil && s.ConnCount() == 0
	})
	require.Equal(t, s.Stats().ReplyBytes, 0)
}

func TestHalfClosedClientReadsALongSearchReply(t *testing.T) {
	s, x := startSearchPort(t, func(c *Config) { c.hungUpSearchTimeout = 0 })
	k := dial(t, s)
	beginLongReply(t, k, x, "FT.SEARCH i *\r\n")
	require.Success(t)(k.in.Peek(1))
	require.NoError(t, k.conn.(*net.TCPConn).CloseWrite())
	k.wantLongReply(t)
	k.wantEOF()
}

func TestLongSearchReplyWaitsForReadIndex(t *testing.T) {
	rounds := make(chan func(), 1)
	s, x := startSearchPort(t, func(c *Config) { c.ConfirmLeadership = func(yes func()) { rounds <- yes } })
	k := dial(t, s)
	q := beginLongReply(t, k, x, "FT.SEARCH i *\r\n")
	yes := <-rounds
	k.wantNothing()
	require.Equal(t, q.relayed.Load(), indexerlink.SliceBytes)
	yes()
	k.wantLongReply(t)
}
