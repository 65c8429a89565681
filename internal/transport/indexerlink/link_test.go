package indexerlink

import (
	"context"
	"errors"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/distributedstorage/ds/internal/test/require"
)

// testLink is both ends of a link, in a synctest bubble.
type testLink struct {
	parent  *Parent
	child   *Child
	calls   chan *Call
	reports chan Status
	ended   chan error // the result of Parent.Serve
}

func newTestLink(t *testing.T) *testLink {
	near, far := net.Pipe()
	l := &testLink{parent: NewParent(near), child: NewChild(far), calls: make(chan *Call, 8), reports: make(chan Status, 8), ended: make(chan error, 1)}
	go func() { l.ended <- l.parent.Serve(func(s Status) { l.reports <- s }) }()
	t.Cleanup(func() { l.child.Close() })
	return l
}

func (l *testLink) serveChild() {
	go func() { _ = l.child.Serve(func(c *Call) { l.calls <- c }) }()
}

type outcome struct {
	reply string
	err   error
}

func (l *testLink) ask(ctx context.Context, reserve func(int) error) chan outcome {
	result := make(chan outcome, 1)
	go func() {
		reply, err := l.parent.Ask(ctx, AppendRequest(nil, false, 1<<20, nil, "ft._list", nil), reserve)
		result <- outcome{string(reply), err}
	}()
	return result
}

var longReply = "+" + strings.Repeat("x", InlineReply) + "\r\n"

func TestRequestsKeepTheirBytes(t *testing.T) {
	encoded := AppendRequest(nil, true, 7, []string{"a*", ""}, "ft.search", [][]byte{[]byte("\x00\r\n"), nil})
	got, err := ParseRequest(encoded)
	require.NoError(t, err)
	want := Request{Resp3: true, MaxReply: 7, Patterns: []string{"a*", ""}, Args: []string{"ft.search", "\x00\r\n", ""}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for size := range len(encoded) {
		if r, err := ParseRequest(encoded[:size]); err == nil && (len(r.Args) == 0 || r.Args[0] != "ft.search") {
			t.Errorf("%d bytes give %+v", size, r)
		}
	}
}

func TestReplyThatWaitsForMemoryDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		room := make(chan error)
		long := l.ask(t.Context(), func(size int) error {
			require.Equal(t, size, len(longReply))
			return <-room
		})
		go (<-l.calls).Reply([]byte(longReply))
		synctest.Wait()
		short := l.ask(t.Context(), nil)
		(<-l.calls).Reply([]byte("+OK\r\n"))
		require.Equal(t, <-short, outcome{reply: "+OK\r\n"})
		require.NoError(t, l.child.Report(Status{Memory: 5}))
		require.Equal(t, (<-l.reports).Memory, 5)
		require.Equal(t, len(long), 0)
		room <- nil
		require.Equal(t, <-long, outcome{reply: longReply})
	})
}

func TestIndexerLearnsOfAbandonedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		full := errors.New("no memory")
		refused := l.ask(t.Context(), func(int) error { return full })
		(<-l.calls).Reply([]byte(longReply)) // it returns, so the indexer can free the reply
		require.ErrorIs(t, (<-refused).err, full)

		ctx, leave := context.WithCancel(t.Context())
		left := l.ask(ctx, nil)
		call := <-l.calls
		leave()
		require.ErrorIs(t, (<-left).err, context.Canceled)
		<-call.Context.Done()
		call.Reply([]byte("+late\r\n"))
		next := l.ask(t.Context(), nil)
		(<-l.calls).Reply([]byte("+next\r\n"))
		require.Equal(t, <-next, outcome{reply: "+next\r\n"})
	})
}

func TestRequestsToAHungIndexerCanBeCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		ctx, cancel := context.WithCancel(t.Context())
		results := []chan outcome{l.ask(ctx, nil), l.ask(ctx, nil)}
		synctest.Wait()
		cancel()
		for _, result := range results {
			require.ErrorIs(t, (<-result).err, context.Canceled)
		}
	})
}

func TestMalformedReplyEndsTheLink(t *testing.T) {
	for name, body := range map[string]string{"long without an offer": longReply, "empty": "", "incomplete": "+OK"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newTestLink(t)
				l.serveChild()
				result := l.ask(t.Context(), nil)
				_ = l.child.frames.write(kindReply, (<-l.calls).id, []byte(body))
				require.ErrorIs(t, <-l.ended, errMalformed)
				require.ErrorIs(t, (<-result).err, ErrClosed)
			})
		})
	}
}
