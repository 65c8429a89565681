package archive

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// spool is the upload queue: the directory of the segments that are not uploaded yet, which --spool names. One
// goroutine adds them, and another removes them.
type spool struct {
	dir   string
	lock  io.Closer
	last  atomic.Pointer[header] // of the last segment, which may be uploaded
	bytes atomic.Int64
	added chan struct{}
}

// openSpool locks the spool for a location, which is a subdirectory of parent.
func openSpool(parent, location string) (s *spool, err error) {
	if path, err := filepath.Abs(location); err == nil && !strings.Contains(location, "://") {
		location = path
	}
	sum := sha256.Sum256([]byte(location))
	s = &spool{dir: filepath.Join(parent, fmt.Sprintf("spool-%x", sum[:8])), added: make(chan struct{}, 1)}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, fmt.Errorf("the upload queue can't be created: %w: choose another directory with --spool", err)
	}
	if s.lock, err = hostfs.FS.Lock(filepath.Join(s.dir, "LOCK")); err != nil {
		return nil, fmt.Errorf("the upload queue %s can't be locked, probably because another archiver uses it: %w", s.dir, err)
	}
	return s, nil
}

func (s *spool) path(n int64) string { return filepath.Join(s.dir, fmt.Sprint(n, segmentSuffix)) }

// resume keeps the intact segments that continue the archive, and removes all others. It returns a note for
// the operator, or "".
func (s *spool) resume(uploaded *header) (note string, err error) {
	last := uploaded
	s.bytes.Store(0)
	for {
		f, err := s.open(last.Segment + 1)
		if err != nil {
			break
		}
		if _ = f.Close(); !f.continues(last) {
			break
		}
		last = f.header
		s.bytes.Add(f.size)
	}
	s.last.Store(last)
	stale, err := s.list()
	stale = slices.DeleteFunc(stale, func(n int64) bool { return uploaded.Segment < n && n <= last.Segment })
	if slices.ContainsFunc(stale, s.precedesFlush) {
		return s.setAside(stale, "before-flush", "writes from before a flush, which the archive may lack")
	}
	for _, n := range stale {
		if err = cmp.Or(err, os.Remove(s.path(n))); n > last.Segment || len(stale) > 1 { // one may have been uploaded
			note = fmt.Sprintf("dropped %d queued segments that do not continue the archive; their time is a gap", len(stale))
		}
	}
	return note, err
}

// list returns the numbers of the segments.
func (s *spool) list() (segments []int64, err error) {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		digits, isSegment := strings.CutSuffix(e.Name(), segmentSuffix)
		if n, _ := strconv.ParseInt(digits, 10, 64); isSegment && n > 0 {
			segments = append(segments, n)
		}
	}
	return segments, err
}

// keepLostWrites sets all segments aside, once the archive has passed to another store. It returns a note for the
// operator, or "".
func (s *spool) keepLostWrites() (note string, err error) {
	segments, err := s.list()
	if len(segments) == 0 {
		return "", err
	}
	return s.setAside(segments, fmt.Sprint("lost-writes-", slices.Min(segments)), "writes that the new primary may lack")
}

func (s *spool) precedesFlush(n int64) bool {
	f, err := s.open(n)
	if err != nil {
		return false
	}
	defer f.Close()
	return f.BeforeFlush && f.isPoint()
}

// setAside moves segments that may be the only copy of some writes to a subdirectory, in place of any earlier ones.
func (s *spool) setAside(segments []int64, name, contents string) (note string, err error) {
	dir := filepath.Join(s.dir, name)
	err = os.RemoveAll(dir)
	for _, n := range segments {
		to := filepath.Join(dir, segmentName(n))
		err = cmp.Or(err, os.MkdirAll(filepath.Dir(to), 0o700), os.Rename(s.path(n), to))
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("the upload queue has %s. They are now in %s: "+
		"copy the archive's files before %s there and restore from it, or delete it", contents, dir, segmentName(slices.Min(segments))), nil
}

// spooledSegment implements objectstore.Body.
type spooledSegment struct {
	*os.File
	*header
	size int64
}

func (f *spooledSegment) Size() int64 { return f.size }

// open verifies a segment.
func (s *spool) open(n int64) (*spooledSegment, error) {
	file, err := os.Open(s.path(n))
	if err != nil {
		return nil, err
	}
	f := &spooledSegment{File: file}
	if f.header, err = decodeHeader(file, n); err == nil {
		err = f.copyBody(io.Discard, file)
	}
	if err == nil {
		f.size, err = file.Seek(0, io.SeekCurrent)
	}
	if err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("%s %w", file.Name(), err)
	}
	return f, nil
}

// add writes the next segment.
func (s *spool) add(h *header, body io.Reader) error {
	f, err := os.OpenFile(s.path(h.Segment), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	n, err := f.Write(h.seal())
	if err == nil {
		_, err = io.CopyN(f, body, h.BodyBytes)
	}
	if err = cmp.Or(err, f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	s.bytes.Add(int64(n) + h.BodyBytes)
	s.last.Store(h)
	select {
	case s.added <- struct{}{}:
	default:
	}
	return nil
}

// remove deletes an uploaded segment. If that fails, the next resume does it.
func (s *spool) remove(f *spooledSegment) {
	_ = os.Remove(f.Name())
	s.bytes.Add(-f.size)
}
