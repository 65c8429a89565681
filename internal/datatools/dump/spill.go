package dump

import (
	"bufio"
	"bytes"
	"io"

	"github.com/distributedstorage/ds/internal/datatools/scratch"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// spillBytes is how much a spill holds in memory.
const spillBytes = 1 << 20

// spill is a byte buffer whose older contents go to a temporary file. It implements rdb.Spill. The bytes of
// one Write are either all in the file, or all in memory.
type spill struct {
	dir    string
	file   *scratch.File
	inFile int64
	tail   []byte
	err    error
}

func (s *spill) size() int64 { return s.inFile + int64(len(s.tail)) }

func (s *spill) reset() {
	if s.file != nil {
		_ = s.file.Close()
	}
	*s = spill{dir: s.dir, tail: s.tail[:0]}
}

func (s *spill) Write(p []byte) (int, error) {
	if s.tail = append(s.tail, p...); len(s.tail) < spillBytes {
		return len(p), s.err
	}
	if s.file == nil && s.err == nil {
		s.file, s.err = scratch.New(s.dir)
	}
	if s.err == nil {
		_, s.err = s.file.Write(s.tail)
	}
	s.inFile, s.tail = s.size(), s.tail[:0]
	return len(p), s.err
}

// WriteAt overwrites bytes of one Write.
func (s *spill) WriteAt(p []byte, offset int64) (int, error) {
	if offset >= s.inFile {
		copy(s.tail[offset-s.inFile:], p)
	} else if s.err == nil {
		_, s.err = s.file.WriteAt(p, offset)
	}
	return len(p), s.err
}

// readAt reads bytes of one Write.
func (s *spill) readAt(p []byte, offset int64) {
	if offset >= s.inFile {
		copy(p, s.tail[offset-s.inFile:])
	} else if s.err == nil {
		_, s.err = s.file.ReadAt(p, offset)
	}
}

// reader returns the contents. It is valid until the next Write or reset.
func (s *spill) reader() io.Reader {
	tail := bytes.NewReader(s.tail)
	if s.file == nil {
		return tail
	}
	return io.MultiReader(bufio.NewReaderSize(io.NewSectionReader(s.file, 0, s.inFile), bufferBytes), tail)
}

// MoveTo implements rdb.Spill.
func (s *spill) MoveTo(to rdb.Sink) error {
	defer s.reset()
	if s.file != nil && s.err == nil {
		_, s.err = io.Copy(to, io.NewSectionReader(s.file, 0, s.inFile))
	}
	if s.err == nil {
		_, s.err = to.Write(s.tail)
	}
	return s.err
}
