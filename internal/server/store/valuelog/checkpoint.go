package valuelog

import (
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// The listing has the heads of all records, in the order of their hashes, and where their values
// lie. An opening reads it, and then the log from the segment on that was begun when the listing
// was. What older segments hold is needed for values only.

const (
	checkpointName = "heads"
	newSuffix      = ".new"
	oldSuffix      = ".old"
)

// checkpoint is one that is being written. The log goes on meanwhile: whatever is listed too early is
// in the part of the log that is read after it.
type checkpoint struct {
	from uint32       // generation of the segment from which on the log is needed
	keys int64        // memory that the records took when it was begun
	part kv.Partition // the next one
	file vfs.File
	end  int64

	heads encoder // of a piece
	buf   []byte  // the piece as it is written
	alone bool    // the file of the one before is gone
}

// beginListing begins a listing, before which the log is not needed up to the latest segment. What is
// in that one already will be carried out again. It reports whether there is room.
func (s *Store) beginListing() bool {
	name := s.path(checkpointName + newSuffix)
	if farLarger(s.listingRoom, s.nextListing()) {
		_ = s.fs.Remove(name) // else it is only written over
		s.listingRoom = 0
	}
	if s.nextListing()-s.listingRoom > s.room.Free() {
		return false
	}
	file, err := s.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		s.logf("volume %s: no listing of its heads can be begun: %v", s.dir, err)
		return false
	}
	s.checkpoint = &checkpoint{from: s.log.active.generation, keys: s.keydir.Size(), file: file}
	var about encoder
	about.add(&entry{op: opIdentity, identity: &s.identity})
	for _, db := range slices.Sorted(maps.Keys(s.flushed)) {
		about.add(&entry{op: opFlush, db: db, version: s.flushed[db]})
	}
	if len(s.layout) > 0 {
		about.add(&entry{op: opLayout, key: s.layout})
	}
	s.writeListing(about.buf, false)
	return true
}

// nextListing is about how long the next listing will be, in bytes.
func (s *Store) nextListing() int64 {
	return int64(s.listedPart * float64(s.keydir.Size()))
}

// farLarger tells that a file is no use for so little.
func farLarger(file, content int64) bool { return file > 4*content+piece }

// unreserved tells that the next listing has too little room, and that the disk has plenty.
func (s *Store) unreserved() bool {
	lacks := s.nextListing() - s.listingRoom
	return lacks > 0 && s.log.files.failed == nil && s.room.Disk() < quota.Short && s.room.Free()/4 > lacks
}

// reserveListing makes the file of the next listing as large as that will be, and that of the latest
// one too: the listing after the next is written over it.
func (s *Store) reserveListing() {
	size := s.nextListing()*9/8 + 1
	s.task.start(func() func() {
		var err error
		for _, name := range []string{checkpointName + newSuffix, checkpointName} {
			err = errors.Join(err, s.lengthen(s.path(name), size))
		}
		return func() {
			if err != nil {
				s.room.Filled() // it is tried again when the disk has been asked
				return
			}
			s.listingRoom = size
		}
	})
}

// lengthen makes a file longer if need be. What it has may count.
func (s *Store) lengthen(name string, size int64) error {
	file, err := s.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil && info.Size() < size {
		err = allocate(file, info.Size(), size, false)
	}
	return errors.Join(err, file.Close())
}

// checkpointStep makes the next piece of the listing.
func (s *Store) checkpointStep() {
	l := s.checkpoint
	l.heads.reset()
	for ; l.part < kv.Partitions && len(l.heads.buf) < piece; l.part++ {
		s.addHeads(&l.heads, l.part)
	}
	last := l.part == kv.Partitions
	if last {
		l.heads.add(&entry{op: opNext, next: l.from})
	}
	s.writeListing(l.heads.buf, last)
}

func (s *Store) addHeads(heads *encoder, p kv.Partition) {
	for it := s.keydir.Seek(p, kv.Cursor{Hash: p.First()}); it.Next(); {
		e := entry{op: opHead, db: it.DB(), key: it.Key(), head: it.Head()}
		if place := it.At(); place.Segment != 0 {
			e.at = at(s.log.segments[place.Segment].generation, int64(place.Offset))
		}
		heads.add(&e)
	}
}

// writeListing writes a piece, beside the store. The last one makes the listing the one that
// counts.
func (s *Store) writeListing(piece []byte, last bool) {
	l := s.checkpoint
	h, end := header{lsn: s.lsn.Load(), state: s.sum()}, l.end
	s.task.start(func() func() {
		l.buf = pack(append(l.buf[:0], make([]byte, headerSize)...), piece)
		h.seal(l.buf, l.buf[headerSize:], at(0, end))
		end += int64(len(l.buf))
		err := l.write(l.buf, end)
		if err == nil && last {
			err = s.useListing(l)
		} else if err != nil {
			_ = l.file.Close() // the first error is the one to tell
		}
		return func() {
			l.end = end
			switch {
			case err != nil:
				if s.checkpoint = nil; hostfs.IsFull(err) {
					s.room.Filled()
					s.listedPart = partOf(l.end, float64(l.keys)*float64(l.part)/kv.Partitions)
				}
				if s.err() == nil {
					s.logf("volume %s: its heads can't be listed: %v", s.dir, err)
				}
			case last:
				s.listed, s.checkpoint = l.from, nil
				s.listedSize, s.listedPart = l.end, partOf(l.end, float64(l.keys))
				if l.alone {
					s.listingRoom = 0
				}
			}
		}
	})
}

// partOf is how long a listing is, as a part of the memory that its records take. What it has
// besides counts little.
func partOf(length int64, keys float64) float64 { return float64(length) / max(4<<10, keys) }

// write also has the system begin to save it, so that no sync of the log has to wait for all of it.
func (l *checkpoint) write(b []byte, end int64) error {
	if _, err := l.file.WriteAt(b, end-int64(len(b))); err != nil {
		return err
	}
	_, err := l.file.SyncTo(end)
	return err
}

// useListing puts the listing in the place of the one before, once the log is saved as far as what
// was listed. The one before is kept: the next is written over it. So there is room for that, however
// full the disk is.
func (s *Store) useListing(l *checkpoint) error {
	_, err := s.Sync()
	if err = errors.Join(err, l.file.Sync(), l.file.Close()); err != nil {
		return err
	}
	before := s.path(checkpointName + oldSuffix)
	_ = s.fs.Remove(before) // a crash may have left it
	info, err := s.fs.Stat(s.path(checkpointName))
	l.alone = err != nil || farLarger(info.Size(), l.end) || s.fs.Link(s.path(checkpointName), before) != nil // some file systems have no links
	if err := s.fs.Rename(s.path(checkpointName+newSuffix), s.path(checkpointName)); err != nil {
		return err
	}
	kept, err := hostfs.SyncNames(s.fs, s.dir)
	if err != nil || l.alone {
		return err
	}
	if l.alone = !kept; l.alone { // after a loss of power the one before may count
		return s.fs.Remove(before)
	}
	return s.fs.Rename(before, s.path(checkpointName+newSuffix))
}

// findListingRoom finds the file for the next listing, if a crash came before it had its name. As long as
// there is another one with that name, the file before the latest is the latest itself.
func (s *Store) findListingRoom(names []string) error {
	before, next := checkpointName+oldSuffix, checkpointName+newSuffix
	switch {
	case !slices.Contains(names, before):
		return nil
	case slices.Contains(names, next):
		return s.fs.Remove(s.path(before))
	}
	return s.fs.Rename(s.path(before), s.path(next))
}
