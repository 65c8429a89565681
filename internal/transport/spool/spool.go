package spool

import (
	"cmp"
	"hash/crc32"
	"slices"
	"sync"
	"time"
)

const (
	// BlockBytes is the usual and the largest size of a block.
	BlockBytes = 128 << 10
	// Tick is how often the Spool asks the owners of waiting bytes, and measures the disk.
	Tick = Delay / 2
	// writesPerTurn limits one queue's writes while others wait.
	writesPerTurn = 8
	// maxReaders limits the buffers in use, and so the threads that a stalled disk can block.
	maxReaders = 16
)

// Spool moves the bytes of its queues to one file. Its goroutine runs only while a queue has bytes.
//
// Lock order: a queue, then mu or the file's lock.
type Spool struct {
	blockBytes int
	file       blockFile
	onError    func(error)
	wake       chan struct{}
	readers    chan struct{} // has an element for each borrowed Buffer
	fullAt     time.Time     // of the latest errFull
	mu         struct {
		sync.Mutex
		joining []*Queue
		running bool
	}
}

// New returns a spool on a disk. With a nil disk, the spool is always full. onError receives the disk's failures,
// and once a minute that it lacks space.
func New(disk Disk, blockBytes int, onError func(error)) *Spool {
	return &Spool{
		blockBytes: blockBytes, onError: onError, wake: make(chan struct{}, 1),
		file:    blockFile{disk: disk, blockBytes: int64(blockBytes)},
		readers: make(chan struct{}, maxReaders),
	}
}

// Size returns the bytes that the spool takes of its disk.
func (s *Spool) Size() int64 { return s.file.size.Load() }

// IsHalfFull reports whether the spool takes more than half of the space that it may.
func (s *Spool) IsHalfFull() bool { return s.Size() > s.file.limit.Load()/2 }

// IsFrozen reports whether the disk has not answered for a second.
func (s *Spool) IsFrozen() bool { return s.file.isFrozen() }

// Wake makes the spool ask the owners before its next tick.
func (s *Spool) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Spool) enlist(q *Queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.joining = append(s.mu.joining, q)
	if !s.mu.running {
		s.mu.running = true
		go s.run()
	}
}

// addJoining appends the new queues to a list. If the result is empty, the goroutine must end.
func (s *Spool) addJoining(queues []*Queue) []*Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	queues = append(queues, s.mu.joining...)
	s.mu.joining = nil
	s.mu.running = len(queues) > 0
	return queues
}

func (s *Spool) run() {
	ticker := time.NewTicker(Tick)
	defer ticker.Stop()
	for queues := s.addJoining(nil); len(queues) > 0; queues = s.addJoining(queues) {
		for _, q := range queues {
			s.giveTurn(q)
		}
		select {
		case <-s.wake:
		case <-ticker.C:
			queues = slices.DeleteFunc(queues, (*Queue).leaveIfEmpty)
			s.yieldSpace(queues)
		}
	}
}

func (q *Queue) leaveIfEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.listed = q.Len() > 0
	return !q.mu.listed
}

// yieldSpace frees the blocks that were read, and evicts a queue if data needs more.
func (s *Spool) yieldSpace(queues []*Queue) {
	s.file.shrink()
	if len(queues) == 0 || !s.file.isInTheWay() {
		return
	}
	victim := slices.MaxFunc(queues, func(a, b *Queue) int { return cmp.Compare(a.rankForEviction(), b.rankForEviction()) })
	if victim.rankForEviction() > 0 {
		victim.owner.OnEvicted()
		victim.Close()
	}
}

// rankForEviction is highest for a long queue that has not been read for long, and 0 for one without blocks.
func (q *Queue) rankForEviction() float64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return float64(len(q.mu.blocks)) * (patience + time.Since(q.mu.readAt)).Seconds()
}

// giveTurn moves some of a queue's bytes, if they are due.
func (s *Spool) giveTurn(q *Queue) {
	changed := false
	for range writesPerTurn {
		m, exists := q.planMove()
		if !exists || !q.owner.IsDue(time.Since(m.added)) {
			break
		}
		stored := s.store(&m)
		if !stored {
			isNews := q.recordRefusal()
			changed = changed || isNews
			break
		}
		q.commitMove(m)
		changed = true
		s.Wake()
	}
	if changed {
		q.owner.OnChange()
	}
}

// move is the transfer of a queue's first bytes in memory to the end of a block.
type move struct {
	chunk
	target block // is empty if it has yet to be allocated
	owned  int   // blocks that the queue has
}

func (m *move) needsBlock() bool { return m.target.from == m.target.to }

func (q *Queue) planMove() (m move, exists bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.memory.bytes == 0 {
		return m, false
	}
	m.chunk, m.owned = q.mu.memory.chunks[0], len(q.mu.blocks)
	m.target = block{from: m.from, to: m.from}
	countRoom := func(b block) int { return q.spool.blockBytes - int(b.to-b.from) }
	if m.owned > 0 {
		if last := q.mu.blocks[m.owned-1]; countRoom(last) > 0 {
			m.target = last
		}
	}
	m.bytes = m.bytes[:min(len(m.bytes), countRoom(m.target))]
	return m, true
}

// store writes the bytes of a move, and reports whether the disk has taken them.
func (s *Spool) store(m *move) (stored bool) {
	if s.file.hasJustFailed() {
		return false
	}
	if m.needsBlock() {
		offset, allocated := s.file.allocate(m.owned)
		if !allocated {
			s.reportFull()
			return false
		}
		m.target.offset = offset
	}
	err := s.file.write(m.bytes, m.target.offset+m.target.to-m.target.from)
	if err != nil {
		s.onError(err)
		if m.needsBlock() {
			s.file.release(m.target.offset)
		}
		return false
	}
	m.target.checksum = crc32.Update(m.target.checksum, castagnoli, m.bytes)
	return true
}

func (s *Spool) reportFull() {
	if s.file.disk != nil && time.Since(s.fullAt) >= time.Minute {
		s.fullAt = time.Now()
		s.onError(errFull)
	}
}

// commitMove frees the memory of bytes that are on disk. The reader may have passed them during the write.
func (q *Queue) commitMove(m move) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.refused = false
	if m.needsBlock() {
		q.mu.blocks = append(q.mu.blocks, block{})
	}
	if len(q.mu.blocks) == 0 {
		return // the reader has released the target
	}
	m.target.to = m.end()
	q.mu.blocks[len(q.mu.blocks)-1] = m.target
	q.mu.memory.trim(m.end())
	q.advanceLocked(q.mu.head)
}

// recordRefusal reports whether the refusal changes the queue's Usage.
func (q *Queue) recordRefusal() (isNews bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	isNews = !q.mu.refused
	q.mu.refused = q.Len() > 0
	return isNews
}
