package transfer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"

	"github.com/klauspost/compress/s2"
	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/ops/dump"
)

// spool keeps what a reading gives, on disk. It is a dump that may have keys twice, on which Redis would not
// start. Of those that were read again, the latest reading counts.
type spool struct {
	file    *scratch
	packed  *s2.Writer
	records dump.Writer
	written uint64
	again   *scratch // has a mark for each key that was read again
	marks   *bufio.Writer
	marked  uint64
	atOnce  uint64 // marks that are in memory at a time
	seed    uint64
	name    []byte
}

// markBytes is the length of a mark: the hash of a key, and the number of the record that counts for it.
// That is 0 if the key is gone.
const markBytes = 24

// marksAtOnce bounds the memory that marks take, to some 60 MB. If there are more, the records are read
// several times.
const marksAtOnce = 1 << 20

func newSpool(dir string) (*spool, error) {
	f, err := newScratch(dir)
	if err != nil {
		return nil, err
	}
	again, err := newScratch(dir)
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	s := &spool{file: f, again: again, marks: bufio.NewWriterSize(again, 64<<10), atOnce: marksAtOnce, seed: rand.Uint64()}
	s.packed = s2.NewWriter(f, s2.WriterConcurrency(1), s2.WriterBlockSize(256<<10))
	s.records = dump.NewRDB(s.packed)
	return s, nil
}

func (s *spool) close() {
	_ = s.file.Close()
	_ = s.again.Close()
}

func (s *spool) id(db int, key []byte) xxh3.Uint128 {
	s.name = append(binary.AppendUvarint(s.name[:0], uint64(db)), key...)
	return xxh3.Hash128Seed(s.name, s.seed)
}

// put takes a key. pass says that it comes from the listing of all keys, and not because it has changed.
func (s *spool) put(r *dump.Record, pass bool) error {
	s.written++
	if !pass {
		if err := s.mark(r.DB, r.Key, s.written); err != nil {
			return err
		}
	}
	return s.records.Write(r)
}

func (s *spool) gone(db int, key []byte) error { return s.mark(db, key, 0) }

func (s *spool) mark(db int, key []byte, record uint64) error {
	id := s.id(db, key)
	var b [markBytes]byte
	binary.LittleEndian.PutUint64(b[:], id.Hi)
	binary.LittleEndian.PutUint64(b[8:], id.Lo)
	binary.LittleEndian.PutUint64(b[16:], record)
	s.marked++
	_, err := s.marks.Write(b[:])
	return err
}

// copyTo writes each key once.
func (s *spool) copyTo(to dump.Writer) (keys int64, err error) {
	if err := errors.Join(s.records.Close(), s.packed.Close(), s.marks.Flush()); err != nil {
		return 0, err
	}
	parts := s.marked/s.atOnce + 1
	for part := range parts {
		of := func(id xxh3.Uint128) bool { return id.Lo%parts == part }
		latest, err := s.latest(of)
		if err != nil {
			return keys, err
		}
		n, err := s.copyPart(to, of, latest)
		if keys += n; err != nil {
			return keys, err
		}
	}
	return keys, nil
}

// latest reads the marks of some keys. The last one of a key counts.
func (s *spool) latest(of func(xxh3.Uint128) bool) (map[xxh3.Uint128]uint64, error) {
	if _, err := s.again.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	latest, from := map[xxh3.Uint128]uint64{}, bufio.NewReaderSize(s.again, 64<<10)
	for range s.marked {
		var b [markBytes]byte
		if _, err := io.ReadFull(from, b[:]); err != nil {
			return nil, err
		}
		if id := (xxh3.Uint128{Hi: binary.LittleEndian.Uint64(b[:]), Lo: binary.LittleEndian.Uint64(b[8:])}); of(id) {
			latest[id] = binary.LittleEndian.Uint64(b[16:])
		}
	}
	return latest, nil
}

func (s *spool) copyPart(to dump.Writer, of func(xxh3.Uint128) bool, latest map[xxh3.Uint128]uint64) (keys int64, err error) {
	if _, err := s.file.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	from, err := dump.Open(s2.NewReader(s.file, s2.ReaderMaxBlockSize(256<<10)))
	if err != nil {
		return 0, err
	}
	for number := uint64(1); ; number++ {
		r, err := from.Next()
		if err == io.EOF {
			return keys, nil
		} else if err != nil {
			return keys, err
		}
		id := s.id(r.DB, r.Key)
		if counts, again := latest[id]; !of(id) || again && counts != number {
			continue
		}
		keys++
		if err := to.Write(r); err != nil {
			return keys, err
		}
	}
}
