package indexerlink

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// ask collects a reply. It calls pace after each slice but the last.
func (l *testLink) ask(ctx context.Context, pace func() error) chan outcome {
	result := make(chan outcome, 1)
	go func() {
		var start []byte
		end, err := l.parent.Ask(ctx, AppendRequest(nil, false, nil, "ft._list", nil), func(slice []byte) error {
			start = append(start, slice...)
			return pace()
		})
		result <- outcome{string(start) + string(end), err}
	}()
	return result
}

var longReply = "+" + strings.Repeat("x", SliceBytes) + "\r\n"

func TestRequestsKeepTheirBytes(t *testing.T) {
	encoded := AppendRequest(nil, true, []string{"a*", ""}, "ft.search", [][]byte{[]byte("\x00\r\n"), nil})
	got, err := ParseRequest(encoded)
	require.NoError(t, err)
	want := Request{Resp3: true, Patterns: []string{"a*", ""}, Args: []string{"ft.search", "\x00\r\n", ""}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	// A user without key patterns must not get the command's name as one.
	got, err = ParseRequest(AppendRequest(nil, false, nil, "ft._list", nil))
	if err != nil || got.Resp3 || len(got.Patterns) != 0 || len(got.Args) != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
	for size := range len(encoded) {
		if r, err := ParseRequest(encoded[:size]); err == nil && (len(r.Args) == 0 || r.Args[0] != "ft.search") {
			t.Errorf("%d bytes give %+v", size, r)
		}
	}
}

func TestReplyThatWaitsForItsClientDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		room := make(chan error)
		long := l.ask(t.Context(), func() error { return <-room })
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

func TestRepliesFindTheirRequestsInAnyOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		var results []chan outcome
		var calls []*Call
		begin := func() {
			results = append(results, l.ask(t.Context(), func() error { return nil }))
			calls = append(calls, <-l.calls)
		}
		finish := func(i, size int) {
			reply := "+" + strings.Repeat(string(rune('a'+i)), size-3) + "\r\n"
			calls[i].Reply([]byte(reply))
			require.Equal(t, <-results[i], outcome{reply: reply})
		}
		for range 3 {
			begin()
		}
		finish(0, SliceBytes)
		begin() // while later requests are still open
		finish(2, SliceBytes+1)
		finish(3, 4)
		finish(1, 3*SliceBytes)
		require.Equal(t, len(l.parent.mu.exchanges)+len(l.child.mu.calls), 0)
	})
}

func TestPiecesArriveAsOneReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		for _, size := range []int{SliceBytes - 1, SliceBytes, SliceBytes + 1, 2 * SliceBytes, 3*SliceBytes + 2} {
			for _, pieceBytes := range []int{7, SliceBytes - 1, SliceBytes, 2*SliceBytes + 1} {
				reply := "+" + strings.Repeat("0123456789", size)[:size-3] + "\r\n"
				pieces := slices.Collect(slices.Chunk([]byte(reply), pieceBytes))
				result := l.ask(t.Context(), func() error { return nil })
				(<-l.calls).Reply(slices.Concat([][]byte{nil}, pieces, [][]byte{nil})...)
				require.Equal(t, <-result == outcome{reply: reply}, true)
			}
		}
	})
}

func TestOnlyAStalledReplyIsAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		room := make(chan error)
		result := l.ask(t.Context(), func() error { return <-room })
		call := <-l.calls
		go call.Reply([]byte(longReply), []byte(longReply))
		<-time.After(2 * time.Second)
		room <- nil
		<-time.After(time.Second / 2)
		call.AbortIfStalled(time.Second)
		require.NoError(t, call.Context.Err())
		<-time.After(time.Second)
		call.AbortIfStalled(time.Second)
		synctest.Wait()
		room <- nil
		require.ErrorIs(t, (<-result).err, ErrAborted)
	})
}

// The indexer waits for its calls before it saves its rows, and the router's clients wait for their replies.
func TestEndOfTheLinkEndsAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		running := l.ask(t.Context(), nil)
		call := <-l.calls
		room := make(chan error)
		begun := l.ask(t.Context(), func() error { return <-room })
		go (<-l.calls).Reply([]byte(longReply)) // the bubble fails unless it returns
		synctest.Wait()
		require.NoError(t, l.parent.Close())
		synctest.Wait()
		close(room)
		require.ErrorIs(t, call.Context.Err(), context.Canceled)
		for _, result := range []chan outcome{running, begun, l.ask(t.Context(), nil)} {
			require.ErrorIs(t, (<-result).err, ErrClosed)
		}
	})
}

func TestIndexerLearnsOfAbandonedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLink(t)
		l.serveChild()
		gone := errors.New("the client has left")
		refused := l.ask(t.Context(), func() error { return gone })
		(<-l.calls).Reply([]byte(longReply)) // it returns, so the indexer can free the reply
		require.ErrorIs(t, (<-refused).err, gone)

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
	for name, body := range map[string]string{"above a slice": longReply, "empty": "", "incomplete": "+OK"} {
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
