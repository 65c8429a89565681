package valuelog

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/replica"
	"github.com/distributedstorage/ds/internal/wire"
)

var errChecksum = errors.New("wrong checksum")

// Verify checks a value as it is on the disk. The read is always left to from.
//
// A cached copy of a corrupt value stays in memory: it may be the last intact one, and the repair can read it.
// For the same reason only Verify or a write clears a record's rotten flag, and an intact Read does not.
func (s *Store) Verify(db kv.DB, key []byte, from *replica.Fetch) wire.Status {
	if s.err() != nil {
		return wire.StatusFailed
	}
	hash := kv.HashKey(db, key)
	held, ok := s.heads.Get(db, hash, key)
	switch {
	case !ok:
		return wire.StatusNone
	case held.Head.Length == 0:
		return wire.StatusOK
	}
	g, offset := s.log.segments[held.At.Segment], int64(held.At.Offset)
	place := uint64(at(g.generation, offset))
	_, found, err := from.Get(place)
	if !found {
		file, name := g.file, s.log.files.name(g.generation)
		from.Want(place, func() ([]byte, error) { return nil, checkValue(file, name, offset, held.Head) })
		return replica.StatusLater
	}
	if corrupt := err != nil; corrupt != held.Rotten {
		s.mark(db, hash, key, corrupt)
		if corrupt {
			s.logf("volume %s: record %q of database %d is corrupt on disk: %v", s.dir, key, db, err)
		}
	}
	switch {
	case err == nil:
		return wire.StatusOK
	case errors.Is(err, errChecksum), errors.Is(err, io.EOF):
		return wire.StatusRotten
	}
	return wire.StatusFailed
}

// checkValue reads a value and compares its checksum. It bypasses the page cache where the system allows that.
func checkValue(file vfs.File, name string, offset int64, h kv.Head) error {
	value, err := readDirect(file, name, offset, int(h.Length))
	if errors.Is(err, errors.ErrUnsupported) {
		value = make([]byte, h.Length)
		_, err = file.ReadAt(value, offset)
	}
	if err == nil && !intact(h, value) {
		return errChecksum
	}
	return err
}
