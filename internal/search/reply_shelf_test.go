package search

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

const (
	replyShare, replyLimit = 400_000, 2_000_000 // of startReplyRig
	searchAll              = "a * SORTBY n LIMIT 0 10000"
)

// startReplyRig starts an indexer with little memory for replies, and an index of documents with some sizes.
func startReplyRig(t *testing.T, diskHasRoom bool, sizes ...int) *rig {
	store := newFakeStore(1)
	for i, size := range sizes {
		store.set(fmt.Sprint("a", i), hash("n", fmt.Sprint(i), "u", strings.Repeat(fmt.Sprint(i, ","), size)[:size]))
	}
	shelf, err := openShelf(filepath.Join(t.TempDir(), "shelf"))
	require.NoError(t, err)
	t.Cleanup(shelf.close)
	shelf.hasRoom = func(int) bool { return diskHasRoom }
	r := startRig(t, store, func(s *indexer) {
		s.shelf = shelf
		s.replies.sharedLimit = replyShare
		s.budget.Document = replyLimit
		s.budget.Rows = replyLimit
	})
	r.create("a")
	return r
}

func repeatSize(count, size int) (sizes []int) {
	for range count {
		sizes = append(sizes, size)
	}
	return sizes
}

// searchSlowly returns the encoded reply. It calls pace after each slice but the last.
func (r *rig) searchSlowly(ctx context.Context, resp3 bool, args string, pace func()) (string, error) {
	var start []byte
	request := indexerlink.AppendRequest(nil, resp3, []string{"*"}, "ft.search", bytes.Fields([]byte(args)))
	end, err := r.parent.Ask(ctx, request, func(slice []byte) error {
		start = append(start, slice...)
		pace()
		return nil
	})
	return string(start) + string(end), err
}

// stallSearch starts a search whose client reads one slice. The returned function reads the rest.
func (r *rig) stallSearch(ctx context.Context) (resume func() error) {
	resumed, result := make(chan struct{}), make(chan error)
	go func() {
		_, err := r.searchSlowly(ctx, false, searchAll, func() { <-resumed })
		result <- err
	}()
	pass(stallTimeout)
	return func() error {
		close(resumed)
		return <-result
	}
}

// expectNoReplies checks that no request holds memory or a slot of the shelf.
func (r *rig) expectNoReplies() {
	r.t.Helper()
	synctest.Wait()
	require.Equal(r.t, r.replies.shared.Load(), 0)
	require.Equal(r.t, len(r.replies.large), 0)
	require.Equal(r.t, r.replies.shelved.Load(), 0)
}

func TestShelvedRepliesEqualThoseFromMemory(t *testing.T) {
	for _, sizes := range [][]int{
		repeatSize(3, 40_000), repeatSize(10, 40_000), repeatSize(3000, 1000), repeatSize(5, 1_500_000),
		{1, pieceBytes - 1, pieceBytes, pieceBytes + 1, 2 * pieceBytes, replyLimit / 2, replyLimit / 2, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := startReplyRig(t, true, sizes...)
			search := func(r *rig, resp3 bool) string {
				reply, err := r.searchSlowly(t.Context(), resp3, searchAll+" WITHSORTKEYS", func() {})
				require.NoError(t, err)
				return reply
			}
			resp2, resp3 := search(r, false), search(r, true)
			r.expectNoReplies()
			require.Equal(t, len(r.ask("ft.search "+searchAll).Items), 1+2*len(sizes))
			r.stop()
			roomy := startRig(t, r.store)
			require.Equal(t, search(roomy, false) == resp2, true)
			require.Equal(t, search(roomy, true) == resp3, true)
		})
	}
}

func TestUnreadShelvedRepliesDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplyRig(t, true, repeatSize(3000, 1000)...) // the hits alone need the turn
		ctx, leave := context.WithCancel(t.Context())
		resumeSlow, resumeGone := r.stallSearch(t.Context()), r.stallSearch(ctx)
		require.Equal(t, len(r.replies.large), 0)
		require.Equal(t, r.replies.shared.Load() <= replyShare/2, true)
		began := time.Now()
		require.Equal(t, len(r.ask("ft.search "+searchAll).Items), 6001)
		require.Equal(t, time.Since(began) < stallTimeout, true)
		leave()
		require.ErrorIs(t, resumeGone(), context.Canceled)
		require.NoError(t, resumeSlow())
		r.expectNoReplies()
	})
}

func TestFullDiskLeavesTheLimitOfTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplyRig(t, false, repeatSize(30, 100_000)...)
		require.Equal(t, len(r.ask("ft.search a * LIMIT 0 19").Items), 39)
		r.expectError("ft.search a * LIMIT 0 20", "--search-memory", "LIMIT")
		r.expectNoReplies()
	})
}

func TestOneReplyTakesALimitedPartOfTheShelf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplyRig(t, true, repeatSize(40, 100_000)...)
		r.replies.shelfLimit = 1_000_000
		require.Equal(t, len(r.ask("ft.search a * LIMIT 0 25").Items), 51)
		r.expectError("ft.search "+searchAll, "too large", "LIMIT")
		r.expectNoReplies()
	})
}

func TestStalledClientLosesMemoryOnlyIfItIsWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplyRig(t, false, repeatSize(10, 100_000)...)
		resume := r.stallSearch(t.Context())
		pass(10 * stallTimeout)
		r.expectCount("a", 10)
		require.NoError(t, resume())

		resume = r.stallSearch(t.Context())
		require.Equal(t, len(r.ask("ft.search "+searchAll).Items), 21)
		require.ErrorIs(t, resume(), indexerlink.ErrAborted)
		r.expectNoReplies()
	})
}

func TestShelvedHitsSurviveAnotherAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplyRig(t, true, repeatSize(50, 100_000)...)
		r.expectCount("a", 50)
		attempts := 0
		r.searchRows = func(x *engine.Index, q *engine.Query, now int64, stop func() error, reserve func(int64) error) (*engine.Result, error) {
			attempts++
			if attempts == 1 {
				r.store.set("a49", hash("n", "49", "u", "new"))
				r.store.set("a48", hash("n", "10000"))
			}
			return x.Search(q, now, stop, reserve)
		}
		reply := r.ask("ft.search a @n:[0,49] SORTBY n LIMIT 0 50 RETURN 1 u")
		require.Equal(t, attempts, 2)
		require.Equal(t, len(reply.Items), 1+2*49)
		for i := range 48 {
			require.Equal(t, reply.Items[2+2*i].Items[1].Text == strings.Repeat(fmt.Sprint(i, ","), 100_000)[:100_000], true)
		}
		require.Equal(t, flatten(reply.Items[2*49]), "u new")
		r.expectNoReplies()
	})
}

func TestLostWriteStopsAReplyThatHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReplyRig(t, true, repeatSize(10, 100_000)...)
		near, far := net.Pipe() // a link of its own, on which the panic can be caught
		parent, child := indexerlink.NewParent(near), indexerlink.NewChild(far)
		cause := make(chan any, 1)
		answer := func(call *indexerlink.Call) {
			defer child.Close()
			defer func() { cause <- recover() }()
			r.answer(call)
		}
		go func() { _ = parent.Serve(func(indexerlink.Status) {}) }()
		go func() { _ = child.Serve(func(call *indexerlink.Call) { go answer(call) }) }()

		slices := 0
		request := indexerlink.AppendRequest(nil, false, []string{"*"}, "ft.search", bytes.Fields([]byte(searchAll)))
		_, err := parent.Ask(t.Context(), request, func([]byte) error {
			slices++
			r.shelf.lost.Lock()
			defer r.shelf.lost.Unlock()
			r.shelf.lost.err = syscall.EIO
			return nil
		})
		require.ErrorIs(t, err, indexerlink.ErrClosed)
		require.Equal(t, slices, 1)
		require.Equal(t, strings.Contains(fmt.Sprint(<-cause), "has lost a write"), true)
	})
}
