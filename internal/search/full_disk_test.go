package search

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

func TestRepliesStayClearOfTheReserve(t *testing.T) {
	disk := newFakeDisk(t)
	s := disk.openShelf(t)
	disk.room.Store(replyHeadroom - 1)
	value := make([]byte, minShelvedBytes)
	require.Equal(t, s.Put(value) == nil, true)
	require.Equal(t, len(rowShelf{shelfFile: s}.Put(value)), len(value))
}

func TestRepliesAndCursorsGiveWayWhenTheDiskFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, store := newFakeDisk(t), newFakeStore(1)
		for i := range 10 {
			store.set(fmt.Sprint("a", i), hash("n", fmt.Sprint(i), "u", fmt.Sprintf("%0100000d", i)))
		}
		shelf := disk.openShelf(t)
		r := startRig(t, store, func(s *indexer) {
			s.shelf = shelf
			s.replies.sharedLimit = replyShare
		})
		r.create("a")
		openCursor := func(field string) (read string) {
			reply := r.ask("ft.aggregate user a * LOAD 1 " + field + " WITHCURSOR COUNT 1")
			require.NoError(t, reply.Err())
			return fmt.Sprint("ft.cursor|read user a ", reply.Items[1].N)
		}
		readShelved := openCursor("@u")
		resume := r.stallSearch(t.Context())
		pass(3 * time.Second)
		require.NoError(t, r.ask(readShelved).Err())
		require.Equal(t, r.replies.shelved.Load() > 0, true)

		disk.room.Store(-1)
		readFromHeap := openCursor("@n")
		pass(3 * time.Second)
		require.Equal(t, countUsedSlots(shelf), 0)
		require.ErrorIs(t, resume(), indexerlink.ErrAborted)
		r.expectError(readShelved, "Cursor not found")
		require.NoError(t, r.ask(readFromHeap).Err())
	})
}

func TestIndexReturnsWhenTheDiskHasRoomAgain(t *testing.T) {
	for _, c := range []struct {
		room int64
		wait time.Duration
	}{{1 << 30, 3 * time.Second}, {1000, 10 * time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			disk := newFakeDisk(t)
			r := startShelvedRig(t, disk)
			disk.room.Store(-1)
			r.store.fillTexts(200)
			r.expectOverLimit("a")
			pass(5 * time.Second)
			reads := r.store.count(&r.store.reads)
			disk.room.Store(1000) // less than the index has released and lacked
			pass(time.Minute)
			require.Equal(t, r.store.count(&r.store.reads), reads)
			disk.room.Store(c.room)
			pass(c.wait)
			r.expectCount("a", 200)
		})
	}
}
