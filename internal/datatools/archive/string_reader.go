package archive

import (
	"io"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// stringReader reads a paged string of a Point, without holding it in memory.
type stringReader struct {
	point        *Point
	db           kv.DB
	key          []byte
	record       *command.Record
	offset, size int64
}

// Read implements io.Reader.
func (s *stringReader) Read(b []byte) (int, error) {
	if s.offset == s.size {
		return 0, io.EOF
	}
	b = b[:min(int64(len(b)), s.size-s.offset)]
	err := s.point.readTree(s.db, s.key, func() {
		s.record.ReadStringAt(b, int(s.offset), &command.Env{Trees: s.point.trees})
	})
	if err != nil {
		return 0, err
	}
	s.offset += int64(len(b))
	return len(b), nil
}
