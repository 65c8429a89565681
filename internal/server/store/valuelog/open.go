package valuelog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/server/store/valuecache"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Open opens the volume in a directory, which is made if need be. An empty volume gets its store
// id before Open returns, durably. The errors are for an operator: they say what is wrong
// and what to do; a volume in use is store.ErrLocked, a damaged one store.ErrDamaged.
func Open(dir string, o Options) (*Store, error) {
	o = o.withDefaults()
	lock, err := lockVolume(dir, o.FS)
	if err != nil {
		return nil, err
	}
	s := &Store{
		dir: dir, fs: o.FS, logf: o.Logf, lock: lock, flushed: map[kv.DB]kv.Version{}, task: newErrand(o.Manual),
		room: quota.New(o.FS, dir, o.Memory, o.Logf),
	}
	if o.Values == 0 {
		o.Values = s.room.MostValues()
	}
	s.cache = valuecache.New(min(o.Values, s.room.MostValues()))
	s.warmup.errand = newErrand(o.Manual)
	s.log.files = &files{fs: o.FS, dir: dir, logf: o.Logf, errand: newErrand(o.Manual)}
	s.log.files.least, s.log.files.loose = sizes(dir, &o)
	s.log.segments = make([]*segment, 1)
	if err := s.load(&o); err != nil {
		_ = s.Close() // the first error is the one to tell
		return nil, explain(dir, err)
	}
	s.warmup.before = s.log.active.generation
	if !o.Manual {
		s.recallSome()
	}
	return s, nil
}

// sizes is how large the segments of a small volume are, and what they may have that is not needed.
// The less that is, the more often the same records are written again, and the heads listed. On a
// small disk both are smaller.
func sizes(dir string, o *Options) (segment, loose int64) {
	const most, least, parts = 4 << 20, 64 << 10, 1024
	if o.Segment != 0 {
		return o.Segment, 4 * o.Segment
	}
	disk, err := o.FS.GetDiskUsage(dir)
	if err != nil { // not every file system can tell
		return most, 4 * most
	}
	segment = min(most, max(least, int64(disk.TotalBytes/parts)))
	return segment, max(4*segment, min(32*most, int64(disk.TotalBytes/16)))
}

const lockName = "LOCK"

func lockVolume(dir string, files vfs.FS) (io.Closer, error) {
	if err := makeDir(dir, files); err != nil {
		return nil, fmt.Errorf("volume %s: can't be made: %w; mount a volume there that this user may write", dir, err)
	}
	lock, err := files.Lock(files.PathJoin(dir, lockName))
	if err == nil {
		return lock, nil
	}
	// The lock itself being held is a bare errno or text; a path in the error means that the
	// lock file can't be opened.
	var path *fs.PathError
	if errors.As(err, &path) {
		return nil, fmt.Errorf("volume %s: can't be written: %w; mount it writable for this user", dir, err)
	}
	return nil, fmt.Errorf("volume %s: %w by another process; stop that one, or choose another directory (%w)", dir, store.ErrLocked, err)
}

// makeDir makes a directory that is not there, and syncs those above it: else it could be gone with
// all that is synced in it.
func makeDir(dir string, files vfs.FS) error {
	if _, err := files.Stat(dir); err == nil {
		return nil
	}
	if err := files.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	for at := dir; ; {
		up := files.PathDir(at)
		if up == at || up == "" {
			return nil
		}
		if err := hostfs.SyncDir(files, up); err != nil {
			return err
		}
		at = up
	}
}

// emptyIt names its condition: whoever does so on all servers has an empty store.
const emptyIt = "if all other servers are in sync (DS SERVERS), empty it: they bring back what it held; else put a backup there"

// explain tells what to do.
func explain(dir string, err error) error {
	if errors.Is(err, errDamaged) || errors.Is(err, diskformat.ErrDamaged) {
		return fmt.Errorf("volume %s: %w (%w); %s", dir, store.ErrDamaged, err, emptyIt)
	}
	return fmt.Errorf("volume %s: %w", dir, err)
}

// errDamaged marks what is wrong with the files of a volume.
var errDamaged = errors.New("can't be read")

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errDamaged, fmt.Sprintf(format, args...))
}

// unreadable is what reading a file that must be whole came to.
func unreadable(what string, err error) error {
	var errno syscall.Errno
	var path *os.PathError
	if errors.As(err, &errno) || errors.As(err, &path) {
		return fmt.Errorf("%s: %w", what, err)
	}
	return damaged("%s: %v", what, err)
}

// load reads the listing, then the log behind it, and begins a segment.
func (s *Store) load(o *Options) error {
	if err := diskformat.Server.Check(s.fs, s.dir); err != nil {
		return err
	}
	names, err := s.fs.List(s.dir)
	if err != nil {
		return err
	}
	slices.Sort(names)
	if err := s.checkNames(names); err != nil {
		return err
	}
	if err := s.findListingRoom(names); err != nil {
		return err
	}
	fresh := !slices.Contains(names, checkpointName)
	if fresh {
		err = s.initialize(o.Random)
	} else {
		err = s.openSegments(names)
	}
	if err != nil {
		return err
	}
	l := loader{Store: s, told: o.Loaded, at: map[uint32]*segment{}}
	for _, g := range s.log.segments[1:] {
		l.at[g.generation] = g
	}
	if err := l.readListing(); err != nil {
		return err
	}
	if err := l.readLog(); err != nil {
		return err
	}
	return diskformat.Server.Mark(s.fs, s.dir, s.format())
}

// checkNames tells whose volume it is. Files of any other name are left alone.
func (s *Store) checkNames(names []string) error {
	for _, name := range names {
		if strings.HasPrefix(name, "MANIFEST-") || strings.HasPrefix(name, "marker.") {
			return errForeign
		}
	}
	if slices.Contains(names, checkpointName) {
		return nil
	}
	for _, name := range names {
		if _, ok := generationOf(name); ok {
			return damaged("its file %s is missing", checkpointName)
		}
	}
	return nil
}

var errForeign = errors.New("it is a router's, or a server's from before release 0.1.0, which none reads: mount that of this server; " + emptyIt)

func generationOf(name string) (uint32, bool) {
	digits, ok := strings.CutSuffix(name, logSuffix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}

// initialize makes an empty volume: a listing of nothing.
func (s *Store) initialize(random io.Reader) error {
	if _, err := io.ReadFull(random, s.identity.Store[:]); err != nil {
		return fmt.Errorf("no random store id: %w", err)
	}
	s.setIdentity(s.identity)
	file, err := s.fs.Create(s.path(checkpointName+newSuffix), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	var about encoder
	about.add(&entry{op: opIdentity, identity: &s.identity})
	about.add(&entry{op: opNext, next: firstGeneration})
	h, b := header{state: s.sum()}, make([]byte, headerSize)
	h.seal(b, about.buf, at(0, 0))
	if _, err = file.Write(append(b, about.buf...)); err != nil {
		_ = file.Close()
		return err
	}
	return s.useListing(&checkpoint{file: file})
}

// firstGeneration is that of the first segment, which is made once there is a listing.
const firstGeneration = 1

// openSegments opens all of them.
func (s *Store) openSegments(names []string) error {
	for _, name := range names {
		generation, ok := generationOf(name)
		if !ok {
			continue
		}
		file, err := s.fs.OpenReadWrite(s.path(name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		g := &segment{generation: generation, file: file}
		info, err := file.Stat()
		if err == nil {
			g.size, g.end = info.Size(), info.Size()
		}
		s.log.add(g) // so that it is closed
		if err != nil {
			return err
		}
		s.log.files.generation = max(s.log.files.generation, generation)
	}
	return nil
}
