package valuelog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/server/store/valuecache"
)

// Store is an open volume. Sync may run beside the other methods, which one goroutine at a time
// calls.
//
// Invariants:
//  1. heads is what listing and log give when they are read again, digests and totals included.
//  2. synced <= lsn; everything up to synced is on the disk.
//  3. Once failed is set, nothing is written to the log any more.
type Store struct {
	dir  string
	fs   vfs.FS
	logf func(format string, args ...any)
	lock io.Closer

	identity replica.Identity
	flushed  map[kv.DB]kv.Version
	layout   []byte
	keydir   keydir.Directory
	cache    *valuecache.Arena // of values
	warmup   warmup
	room     quota.Watch
	rotten   uint64
	compared comparedBlocks

	flushSum    uint64 // of flushed, for the state in each frame
	identitySum uint64
	layoutSum   uint64

	log         log
	task        backgroundTask // of upkeep
	checkpoint  *checkpoint    // under way
	compaction  *compaction    // under way
	listed      uint32         // generation from which on the log is needed after the listing
	listedSize  int64
	listedPart  float64 // of the memory that its records took
	listingRoom int64   // length of the files of the latest listing and of the next
	debt        int64   // bytes of upkeep that are due if the log is too large

	lsn     atomic.Uint64 // of the latest batch
	synced  atomic.Uint64
	failed  atomic.Pointer[error]
	syncing sync.Mutex // held by one sync at a time, and by Close

	doomed  []doomed          // being removed, reused
	touched []replica.Touched // reused
	fresh   fresh
	found   []found // reused
	seen    byte    // makes sure that what is touched is read
}

var _ replica.Store = (*Store)(nil)

func (s *Store) path(name string) string { return s.fs.PathJoin(s.dir, name) }

func (s *Store) err() error {
	if err := s.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// fail makes an error final. The first one stays if there are several.
func (s *Store) fail(err error) error {
	err = fmt.Errorf("volume %s: %w; it must be reopened and verified", s.dir, err)
	if s.failed.CompareAndSwap(nil, &err) {
		s.logf("%v", err)
	}
	return s.err()
}

// Identity is what the volume says of itself.
func (s *Store) Identity() replica.Identity { return s.identity }

// Flushed is the flush version of a database.
func (s *Store) Flushed(db kv.DB) kv.Version { return s.flushed[db] }

// Touch reads the memory in which the heads of some keys are, and the values that will be read.
func (s *Store) Touch(keys []replica.Touched) {
	s.keydir.Touch(keys)
	s.cache.Touch(keys)
	if s.warmup.size > 0 {
		s.touchImages(keys)
	}
}

// Head is the record's head and the batch that wrote it.
func (s *Store) Head(db kv.DB, key []byte) (kv.Head, replica.LSN) {
	e, _ := s.keydir.Get(db, kv.HashKey(db, key), key)
	return e.Head, e.LSN
}

// Use is Head, and how the record is used. counts says that this is a use itself.
func (s *Store) Use(db kv.DB, key []byte, counts bool) (kv.Head, replica.LSN, kv.Used) {
	e, used := s.keydir.Use(db, kv.HashKey(db, key), key, counts)
	return e.Head, e.LSN, used
}

// Clock tells how many seconds ago the store was opened.
func (s *Store) Clock(seconds uint32) { s.keydir.Clock = seconds }

// Read appends the value to dst, if it is what was written.
func (s *Store) Read(db kv.DB, key, dst []byte) (kv.Head, []byte, replica.LSN, wire.Status) {
	return s.ReadNow(db, key, dst, nil)
}

// ReadNow is Read. With a Fetch it does not wait for the disk.
func (s *Store) ReadNow(db kv.DB, key, dst []byte, from *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	if s.err() != nil {
		return kv.Head{}, dst, 0, wire.StatusFailed
	}
	hash := kv.HashKey(db, key)
	held, ok := s.keydir.Get(db, hash, key)
	if !ok {
		return kv.Head{}, dst, 0, wire.StatusNone
	}
	s.Keep()
	if value := s.cache.Get(hash, int(held.Head.Length)); value != nil && intact(held.Head, value) {
		return held.Head, append(dst, value...), held.LSN, wire.StatusOK
	}
	if value := s.imageOf(held.At, int(held.Head.Length)); value != nil && intact(held.Head, value) {
		return held.Head, append(dst, value...), held.LSN, wire.StatusOK
	}
	out, err := s.value(held, dst, from)
	value := out[len(dst):]
	switch {
	case err == errLater:
		return held.Head, dst, held.LSN, replica.StatusLater
	case err == nil && intact(held.Head, value):
		s.cache.Put(hash, value, true)
		return held.Head, out, held.LSN, wire.StatusOK
	case err == nil || errors.Is(err, io.EOF):
		if !held.Rotten {
			s.logf("volume %s: record %q of database %d is rotten", s.dir, key, db)
			s.mark(db, hash, key, true)
		}
		return held.Head, dst, held.LSN, wire.StatusRotten
	}
	s.logf("volume %s: record %q of database %d can't be read: %v", s.dir, key, db, err)
	return held.Head, dst, held.LSN, wire.StatusFailed
}

func intact(h kv.Head, value []byte) bool {
	return kv.Checksum(h.Kind, h.Expiry, value) == h.Checksum
}

// errLater: the value has to come from the disk.
var errLater = errors.New("not in memory")

// value appends what lies where the value should.
func (s *Store) value(held keydir.Entry, dst []byte, from *replica.Fetch) ([]byte, error) {
	length := int(held.Head.Length)
	if length == 0 {
		return dst, nil
	}
	g, offset := s.log.segments[held.At.Segment], int64(held.At.Offset)
	file, place := g.file, uint64(at(g.generation, offset))
	if from != nil {
		if value, found, err := from.Get(place); found && dst == nil {
			return value, err
		} else if found {
			return append(dst, value...), err
		}
	}
	if cap(dst)-len(dst) < length {
		dst = append(make([]byte, 0, len(dst)+length), dst...)
	}
	out := dst[:len(dst)+length]
	if from == nil {
		_, err := file.ReadAt(out[len(dst):], offset)
		return out, err
	}
	if readNow(file, out[len(dst):], offset) {
		return out, nil
	}
	from.Want(place, func() ([]byte, error) {
		value := make([]byte, length)
		_, err := file.ReadAt(value, offset)
		return value, err
	})
	return dst, errLater
}

// Where is the file and the offset at which a value lies, for a test that damages it; no file if
// there is none. There is no copy of it any more.
func (s *Store) Where(db kv.DB, key []byte) (file string, offset int64) {
	hash := kv.HashKey(db, key)
	held, _ := s.keydir.Get(db, hash, key)
	if held.At.Segment == 0 {
		return "", 0
	}
	s.dropCopy(hash)
	if i := slices.Index(s.warmup.images, s.log.segments[held.At.Segment]); i >= 0 {
		s.dropImage(i)
	}
	return s.log.files.name(s.log.segments[held.At.Segment].generation), int64(held.At.Offset)
}

func (s *Store) mark(db kv.DB, hash kv.Hash, key []byte, rotten bool) {
	s.keydir.Mark(db, hash, key, rotten)
	if rotten {
		s.rotten++
	} else {
		s.rotten--
	}
}

// Scan appends a page of the partition's records. It reads no disk.
func (s *Store) Scan(p kv.Partition, after kv.Cursor, dst []byte, maxBytes int) ([]byte, bool, replica.LSN) {
	lsn := s.LSN()
	start := len(dst)
	for it := s.keydir.Seek(p, after); it.Next(); {
		if len(dst)-start >= maxBytes && len(dst) > start {
			return dst, true, lsn
		}
		dst = wire.AppendEntry(dst, &wire.Entry{DB: it.DB(), Head: it.Head(), Key: it.Key()})
	}
	return dst, false, lsn
}

// Digest is the digest of a partition, kept up to date in memory.
func (s *Store) Digest(p kv.Partition) digest.Digest { return s.keydir.Digest(p) }

// Totals counts live records, and gives the highest version held since the store was opened.
func (s *Store) Totals() (live uint64, highest kv.Version) {
	return s.keydir.Live(), s.keydir.Highest()
}

// Keyspace counts the live records of each database that has some, by database.
func (s *Store) Keyspace(partitions []byte) []wire.Keyspace { return s.keydir.Keyspace(partitions) }

// Soonest is a time before which nothing of the partition expires; 0 if it has deletes.
func (s *Store) Soonest(p kv.Partition) int64 { return s.keydir.Soonest(p) }

// Room is what there is room for.
func (s *Store) Room() replica.Room {
	s.maintain(0)
	s.look(0)
	s.log.files.settle(s.log.segmentSize(0))
	r := s.room.Room()
	if r.For = s.what(); !s.log.takes(0) {
		r.For = wire.Full
	}
	return r
}

// look takes note of what is used, before so many bytes are written.
func (s *Store) look(bytes int64) {
	s.room.Look(bytes, s.keydir.Size(), s.cache.Size()+s.warmup.size)
	s.cache.Limit(s.room.Values() - s.warmup.size)
}

// LSN is that of the latest batch.
func (s *Store) LSN() replica.LSN { return replica.LSN(s.lsn.Load()) }

// Synced is up to which batch the disk certainly has everything: upkeep syncs as well.
func (s *Store) Synced() replica.LSN { return replica.LSN(s.synced.Load()) }

// Rotten counts the records found rotten and not yet replaced.
func (s *Store) Rotten() uint64 { return s.rotten }

// Sync makes durable what was applied before it was called.
func (s *Store) Sync() (replica.LSN, error) {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	if err := s.err(); err != nil {
		return 0, err
	}
	lsn := s.lsn.Load() // before the sync begins: what is applied during it may miss it
	if err := s.log.sync(); err != nil {
		return 0, s.fail(err)
	}
	s.synced.Store(lsn)
	return replica.LSN(lsn), nil
}

// Close releases the volume.
func (s *Store) Close() error {
	closed := store.ErrClosed
	if was := s.failed.Swap(&closed); was != nil && *was == closed {
		return nil
	}
	s.task.finish(true)
	s.warmup.errand.finish(true)
	for range len(s.warmup.images) {
		s.dropImage(0)
	}
	s.log.files.close()
	s.syncing.Lock()
	defer s.syncing.Unlock()
	var errs []error
	if s.checkpoint != nil {
		errs = append(errs, s.checkpoint.file.Close())
	}
	for _, g := range s.log.segments {
		if g != nil && g.file != nil {
			errs = append(errs, g.file.Close())
		}
	}
	s.cache.Close()
	return errors.Join(append(errs, s.lock.Close())...)
}
