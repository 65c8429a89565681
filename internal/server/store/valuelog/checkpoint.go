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

// A checkpoint lists the heads of all records in hash order, with the locations of their values. Recovery
// loads it, and replays the log from the segment that was active when the checkpoint began. Older segments
// are needed only for their values.

const (
	checkpointName = "heads"
	newSuffix      = ".new"
	oldSuffix      = ".old"
)

// checkpoint is a checkpoint in progress. It is fuzzy: writes continue meanwhile, and recovery replays them
// from the log.
type checkpoint struct {
	from uint32       // generation of the first segment to replay
	keys int64        // key memory at the start, in bytes
	part kv.Partition // next partition to write
	file vfs.File
	end  int64

	heads           encoder // entries of the current chunk
	buf             []byte  // the current chunk, compressed and framed
	previousDropped bool    // the previous checkpoint's file was not kept for reuse
}

// beginCheckpoint starts a checkpoint, and returns false if there is no space for it or its file cannot be
// opened. Recovery will replay the whole active segment, including the entries already in it.
func (s *Store) beginCheckpoint() bool {
	name := s.path(checkpointName + newSuffix)
	if oversized(s.checkpointReserved, s.estimateCheckpointSize()) {
		_ = s.fs.Remove(name) // on failure, the file is simply overwritten
		s.checkpointReserved = 0
	}
	if s.estimateCheckpointSize()-s.checkpointReserved > s.quota.Free() {
		return false
	}
	file, err := s.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		s.logf("volume %s: cannot start a checkpoint: %v", s.dir, err)
		return false
	}
	s.checkpoint = &checkpoint{from: s.log.active.generation, keys: s.keydir.Size(), file: file}
	var meta encoder
	meta.add(&entry{op: opIdentity, identity: &s.identity})
	for _, db := range slices.Sorted(maps.Keys(s.flushed)) {
		meta.add(&entry{op: opFlush, db: db, version: s.flushed[db]})
	}
	if len(s.layout) > 0 {
		meta.add(&entry{op: opLayout, key: s.layout})
	}
	s.writeCheckpointChunk(meta.buf, false)
	return true
}

// estimateCheckpointSize returns the approximate size of the next checkpoint, in bytes.
func (s *Store) estimateCheckpointSize() int64 {
	return int64(s.checkpointRatio * float64(s.keydir.Size()))
}

// oversized reports whether a file is too large to be worth keeping for the given content size.
func oversized(file, content int64) bool { return file > 4*content+stepBytes }

// shouldReserveCheckpoint reports whether the space reserved for the next checkpoint is too small, and the
// disk has plenty.
func (s *Store) shouldReserveCheckpoint() bool {
	shortfall := s.estimateCheckpointSize() - s.checkpointReserved
	return shortfall > 0 && s.log.pool.failed == nil && s.quota.DiskPressure() < quota.Short && s.quota.Free()/4 > shortfall
}

// reserveCheckpoint extends the next checkpoint's file to its expected size. It also extends the current
// file, which the checkpoint after next will overwrite.
func (s *Store) reserveCheckpoint() {
	size := s.estimateCheckpointSize()*9/8 + 1
	s.task.start(func() func() {
		var err error
		for _, name := range []string{checkpointName + newSuffix, checkpointName} {
			err = errors.Join(err, s.extendFile(s.path(name), size))
		}
		return func() {
			if err != nil {
				s.quota.SetDiskFull() // retried after the next poll of the disk
				return
			}
			s.checkpointReserved = size
		}
	})
}

// extendFile grows a file to at least size bytes, preserving its contents.
func (s *Store) extendFile(name string, size int64) error {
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

// checkpointStep encodes and writes the next chunk of the checkpoint.
func (s *Store) checkpointStep() {
	l := s.checkpoint
	l.heads.reset()
	for ; l.part < kv.Partitions && len(l.heads.buf) < stepBytes; l.part++ {
		s.addHeads(&l.heads, l.part)
	}
	last := l.part == kv.Partitions
	if last {
		l.heads.add(&entry{op: opNext, next: l.from})
	}
	s.writeCheckpointChunk(l.heads.buf, last)
}

func (s *Store) addHeads(heads *encoder, p kv.Partition) {
	for it := s.keydir.Seek(p, kv.Cursor{Hash: p.First()}); it.Next(); {
		e := entry{op: opHead, db: it.DB(), key: it.Key(), head: it.Head()}
		if loc := it.At(); loc.Segment != 0 {
			e.at = makePosition(s.log.segments[loc.Segment].generation, int64(loc.Offset))
		}
		heads.add(&e)
	}
}

// writeCheckpointChunk writes a chunk in the background. After the last chunk it installs the checkpoint.
func (s *Store) writeCheckpointChunk(chunk []byte, last bool) {
	l := s.checkpoint
	h, end := header{lsn: s.lsn.Load(), state: s.stateSum()}, l.end
	s.task.start(func() func() {
		l.buf = compressChunk(append(l.buf[:0], make([]byte, headerSize)...), chunk)
		h.seal(l.buf, l.buf[headerSize:], makePosition(0, end))
		end += int64(len(l.buf))
		err := l.write(l.buf, end)
		if err == nil && last {
			err = s.installCheckpoint(l)
		} else if err != nil {
			_ = l.file.Close() // report only the first error
		}
		return func() {
			l.end = end
			switch {
			case err != nil:
				if s.checkpoint = nil; hostfs.IsFull(err) {
					s.quota.SetDiskFull()
					s.checkpointRatio = sizeRatio(l.end, float64(l.keys)*float64(l.part)/kv.Partitions)
				}
				if s.err() == nil {
					s.logf("volume %s: cannot write a checkpoint: %v", s.dir, err)
				}
			case last:
				s.replayFrom, s.checkpoint = l.from, nil
				s.checkpointSize, s.checkpointRatio = l.end, sizeRatio(l.end, float64(l.keys))
				if l.previousDropped {
					s.checkpointReserved = 0
				}
			}
		}
	})
}

// sizeRatio returns the ratio of a checkpoint's length to the memory of its records. The checkpoint's other
// entries are negligible.
func sizeRatio(length int64, keys float64) float64 { return float64(length) / max(4<<10, keys) }

// write writes b so that it ends at offset end. It also starts writeback, so that no log sync has to wait
// for the whole checkpoint.
func (l *checkpoint) write(b []byte, end int64) error {
	if _, err := l.file.WriteAt(b, end-int64(len(b))); err != nil {
		return err
	}
	_, err := l.file.SyncTo(end)
	return err
}

// installCheckpoint atomically replaces the previous checkpoint, after syncing the log up to the
// checkpointed state. It keeps the previous file for the next checkpoint to overwrite, which then has space
// even on a full disk.
func (s *Store) installCheckpoint(l *checkpoint) error {
	_, err := s.Sync()
	if err = errors.Join(err, l.file.Sync(), l.file.Close()); err != nil {
		return err
	}
	before := s.path(checkpointName + oldSuffix)
	_ = s.fs.Remove(before) // may be left over from a crash
	info, err := s.fs.Stat(s.path(checkpointName))
	// some file systems have no hard links
	l.previousDropped = err != nil || oversized(info.Size(), l.end) || s.fs.Link(s.path(checkpointName), before) != nil
	if err := s.fs.Rename(s.path(checkpointName+newSuffix), s.path(checkpointName)); err != nil {
		return err
	}
	kept, err := hostfs.TrySyncDir(s.fs, s.dir)
	if err != nil || l.previousDropped {
		return err
	}
	// the rename may not survive a power loss, so the old file must not be overwritten
	if l.previousDropped = !kept; l.previousDropped {
		return s.fs.Remove(before)
	}
	return s.fs.Rename(before, s.path(checkpointName+newSuffix))
}

// recoverCheckpointFiles completes the renames of an installCheckpoint that a crash interrupted. If
// heads.new still exists, heads.old is only a link to the current checkpoint.
func (s *Store) recoverCheckpointFiles(names []string) error {
	before, next := checkpointName+oldSuffix, checkpointName+newSuffix
	switch {
	case !slices.Contains(names, before):
		return nil
	case slices.Contains(names, next):
		return s.fs.Remove(s.path(before))
	}
	return s.fs.Rename(s.path(before), s.path(next))
}
