package search

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxCursors = 128 // of one index, as in Redis
	// maxCursorBytes limits the rows of all cursors. Those on the heap may take half of the replies' shared memory.
	maxCursorBytes = 2 << 30
	// cursorBytes is the memory of a cursor without its rows and names.
	cursorBytes = 512
)

var (
	errTooManyCursors = fmt.Errorf("INDEX_CURSOR_LIMIT of %d has been reached for an index", maxCursors)
	errNoCursorRoom   = errors.New("ERR the cursors are too large for --search-memory and the disk: " +
		"finish or delete some, or LOAD fewer fields")
)

// cursorOwner names who may use a cursor, and with which index.
type cursorOwner struct{ user, index string }

// cursor is the finished reply of an aggregation, so all its pages show one moment.
type cursor struct {
	cursorOwner
	id      int64
	text    string // of the index's definition
	resp3   bool
	total   int
	maxIdle time.Duration

	// Only the request that has taken the cursor, or else its timer, uses these.
	pieces           [][]byte    // each row after its length
	unread           net.Buffers // of pieces
	rowsLeft, count  int
	bytes, heapBytes int64
	idle             *time.Timer // stopped while the cursor is taken; guarded by the table's lock
}

// cursorTable holds the open cursors.
type cursorTable struct {
	bytes, heapBytes atomic.Int64

	mu      sync.Mutex
	byIndex map[string]map[int64]*cursor
}

// addCursor gives a cursor its number, and leaves it taken. The number is random, so that a client's cursor from
// before a failover is not mistaken for a new one.
func (s *indexer) addCursor(c *cursor) error {
	t := &s.cursors
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.byIndex[c.index]) == maxCursors {
		return errTooManyCursors
	}
	if t.byIndex[c.index] == nil {
		t.byIndex[c.index] = map[int64]*cursor{}
	}
	for c.id == 0 || t.byIndex[c.index][c.id] != nil {
		c.id = rand.Int64N(math.MaxInt32)
	}
	t.byIndex[c.index][c.id] = c
	return nil
}

// takeCursor returns an idle cursor, or nil. The caller must call parkCursor or closeCursor.
func (s *indexer) takeCursor(owner cursorOwner, id int64) *cursor {
	s.cursors.mu.Lock()
	defer s.cursors.mu.Unlock()
	c := s.cursors.byIndex[owner.index][id]
	if c == nil || c.cursorOwner != owner || c.idle == nil || !c.idle.Stop() {
		return nil
	}
	return c
}

func (s *indexer) parkCursor(c *cursor) {
	s.cursors.mu.Lock()
	defer s.cursors.mu.Unlock()
	c.idle = time.AfterFunc(c.maxIdle, func() { s.closeCursor(c) })
}

func (s *indexer) closeCursor(c *cursor) {
	for _, piece := range c.pieces {
		s.shelf.Release(piece)
	}
	t := &s.cursors
	t.bytes.Add(-c.bytes)
	t.heapBytes.Add(-c.heapBytes)
	s.replies.shared.Add(-c.heapBytes)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byIndex[c.index], c.id)
	if len(t.byIndex[c.index]) == 0 {
		delete(t.byIndex, c.index)
	}
}

// fillCursor copies pieces to the shelf, or to the heap if that refuses them.
func (s *indexer) fillCursor(c *cursor, pieces [][]byte) error {
	if !s.chargeCursor(c, cursorBytes+len(c.user)+len(c.index)) {
		return errNoCursorRoom
	}
	for _, piece := range pieces {
		c.bytes += int64(len(piece))
		if s.cursors.bytes.Add(int64(len(piece))) > maxCursorBytes {
			return errNoCursorRoom
		}
		kept := s.shelf.Put(piece)
		if kept == nil {
			if !s.chargeCursor(c, len(piece)) {
				return errNoCursorRoom
			}
			kept = bytes.Clone(piece)
		}
		c.pieces = append(c.pieces, kept)
		c.unread = append(c.unread, kept)
	}
	return nil
}

// chargeCursor accounts for a cursor's heap, and reports whether that is within the limit.
func (s *indexer) chargeCursor(c *cursor, bytes int) bool {
	c.heapBytes += int64(bytes)
	s.replies.shared.Add(int64(bytes))
	return s.cursors.heapBytes.Add(int64(bytes)) <= s.replies.sharedLimit/2
}
