package scratch

import (
	"io"
	"sync"
)

// A file of a Queue is full at minSegmentBytes, or at a part of the queue's length if that is more. So a
// short queue takes little space, and a long one few descriptors.
const minSegmentBytes, segmentShare = 4 << 20, 16

// Queue is a pipe whose buffer is on disk, so that the writer never waits for the reader. Each of its files
// is freed once it has been read. One goroutine writes, and another reads.
type Queue struct {
	dir string

	mu            sync.Mutex
	changed       sync.Cond
	segments      []segment
	read, written int64 // bytes
	end           error // for the reader after the last byte; nil while more may follow
}

type segment struct {
	*File
	start, end int64
}

// NewQueue returns a Queue with files in dir; "" selects the temporary directory.
func NewQueue(dir string) *Queue {
	q := &Queue{dir: dir}
	q.changed.L = &q.mu
	return q
}

// Write implements io.Writer.
func (q *Queue) Write(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.end != nil {
		return 0, io.ErrClosedPipe
	}
	fullBytes := max(minSegmentBytes, (q.written-q.read)/segmentShare)
	if n := len(q.segments); n == 0 || q.written-q.segments[n-1].start >= fullBytes {
		f, err := New(q.dir)
		if err != nil {
			return 0, err
		}
		q.segments = append(q.segments, segment{f, q.written, q.written})
	}
	last := &q.segments[len(q.segments)-1]
	n, err := last.Write(p)
	q.written += int64(n)
	last.end = q.written
	q.changed.Signal()
	return n, err
}

// Read implements io.Reader. It waits while the queue is empty and has not ended.
func (q *Queue) Read(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.read == q.written && q.end == nil {
		q.changed.Wait()
	}
	if q.read == q.written {
		return 0, q.end
	}
	if q.read == q.segments[0].end {
		_ = q.segments[0].Close()
		q.segments = q.segments[1:]
	}
	s := q.segments[0]
	n, err := s.ReadAt(p[:min(int64(len(p)), s.end-q.read)], q.read-s.start)
	q.read += int64(n)
	return n, err
}

// Offsets returns the numbers of bytes that have been read and written.
func (q *Queue) Offsets() (read, written int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.read, q.written
}

// CloseWrite makes Read return io.EOF after the last byte.
func (q *Queue) CloseWrite() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.end = io.EOF
	q.changed.Signal()
}

// Close discards the unread bytes, and frees the files.
func (q *Queue) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, s := range q.segments {
		_ = s.Close()
	}
	q.segments, q.read, q.end = nil, q.written, io.ErrClosedPipe
	q.changed.Signal()
}
