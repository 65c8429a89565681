package journal

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router/journal/compactions"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Options are the settings of a journal.
type Options struct {
	Geometry placement.Geometry // of a new store; an empty volume gets it
	FS       vfs.FS             // nil = the host's
	Group    bool               // the router is one of several
	Alone    bool               // it is to leave its group, if it was in one
	Adopt    bool               // likewise, although another router has led after it
	MemTable int64              // bytes of each of the two tables that rows are gathered in before they are sorted into files; 0 = 16 MiB
}

const (
	memTableBytes   = 16 << 20
	leastMemTable   = 1 << 20
	indexBlockBytes = 256 << 10
	cacheBytes      = 8 << 20 // rows are read back once, to be paid: no use in keeping many
)

// Open opens the volume, making it if the folder is absent or empty, and locks it. Errors are the
// operator's: they say what to do.
func Open(dir string, o Options) (*Journal, error) {
	v, err := lockVolume(dir, o)
	if err != nil {
		return nil, err
	}
	if err := diskformat.Router.Check(v.fs, dir); err != nil {
		return nil, errors.Join(fmt.Errorf("journal %s: %w", dir, err), v.lock.Close())
	}
	needs, err := v.needs() // which makes room on a full disk
	if err != nil {
		return nil, errors.Join(fmt.Errorf("journal %s: %w", dir, err), v.lock.Close())
	}
	lacks := v.lacks(needs)
	j, err := v.open()
	if hostfs.IsFull(err) {
		cause := cmp.Or(errors.Unwrap(err), err)
		err = fmt.Errorf("journal %s: its disk is full: free %d MiB there, and start again: %w", dir, 1+lacks>>20, cause)
	}
	if err != nil {
		return nil, errors.Join(err, v.lock.Close())
	}
	if j.identity.Format == grouped && !o.Group {
		err = j.leave(&o)
	}
	if err = errors.Join(err, j.mark()); err != nil {
		return nil, errors.Join(fmt.Errorf("journal %s: %w", dir, err), j.Close())
	}
	return j, nil
}

// mark has the volume's file say which releases can read it.
func (j *Journal) mark() error {
	needs := j.identity.Format
	_, closer, err := j.db.Get(append([]byte{corePrefix}, rows.LayoutKey...))
	if err == nil {
		needs, err = grouped, closer.Close()
	}
	if err != nil && !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	return diskformat.Router.Mark(j.fs, j.dir, needs)
}

// open opens the locked volume. Everything that Pebble finds in a log it writes anew, to files that
// it syncs before it is open: what only the system's memory still shows, after a failed sync, is on
// the disk then.
func (v *volume) open() (*Journal, error) {
	j := newJournal(v)
	if err := j.guard(j.openPebble); err != nil {
		if j.Err() != nil {
			v.abandoned++
		}
		return nil, err
	}
	j.reserve.restore() // before others take what the opening needed no longer
	return j, nil
}

func (j *Journal) openPebble() error {
	db, err := pebble.Open(j.dir, j.options())
	if err != nil {
		return fmt.Errorf("journal %s can't be opened: %w; see that the disk has room and is healthy, else restore the router's volume", j.dir, err)
	}
	if j.adopting {
		if err := resetGeometry(db, j.geometry); err != nil {
			return errors.Join(fmt.Errorf("journal %s: changing the geometry of an unused volume: %w", j.dir, err), db.Close())
		}
	}
	id, err := loadIdentity(db, j.dir, j.geometry)
	if err != nil {
		return errors.Join(err, db.Close())
	}
	j.db, j.identity = db, id
	return nil
}

func (j *Journal) options() *pebble.Options {
	scheduler := compactions.New()
	p := &pebble.Options{
		FS:     j.fence,
		Logger: pebbleLogger{j},
		// By default Pebble ends the process in the middle of the read that met the damage. The
		// error comes out of that read too.
		EventListener: &pebble.EventListener{DataCorruption: func(i pebble.DataCorruptionInfo) {
			j.fail(fmt.Errorf("damaged file %s: %w", i.Path, i.Details))
		}, BackgroundError: func(error) { scheduler.Rest() }},
		CacheSize:    cacheBytes,
		MemTableSize: j.memTable,
		// That of release 0.1.0, whatever this Pebble has beside it. A higher one is a new format of
		// the volume: earlier releases can't open it.
		FormatMajorVersion: pebble.FormatValueSeparation,
	}
	p.Experimental.CompactionScheduler = scheduler
	// Rows live as long as a server is away: packing them costs more than it saves. An index of one
	// level spares the reads of rows that are paid one block each.
	p.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	p.Levels[0].IndexBlockSize = indexBlockBytes
	// Most rows are deleted before long. The later they are compacted, the fewer are written again,
	// while a server is away and while it is paid. Writes never stop for them: on a full disk they wait.
	p.L0CompactionThreshold, p.L0StopWritesThreshold = 16, math.MaxInt32
	return p
}

// Close writes what is queued, reports it, and releases the volume. After a failure it writes
// nothing, and the volume stays locked if a call to the disk hangs.
func (j *Journal) Close() error {
	j.finish()
	j.ending()
	j.beside.Wait()
	if err := j.Err(); err != nil {
		return errors.Join(err, j.release())
	}
	if err := j.guard(j.db.Close); err != nil {
		return err
	}
	j.reserve.restore()
	return j.lock.Close()
}

// finish has the committer write what is queued, and end.
func (j *Journal) finish() {
	j.mu.Lock()
	j.mu.closing = true
	j.mu.Unlock()
	if j.started() {
		j.wake()
		select {
		case <-j.done:
		case <-j.failed: // the committer may hang in the store library
		}
	}
}

// started tells that the committer runs, or ran.
func (j *Journal) started() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.mu.started
}

// memTable is the size asked for, within sensible bounds.
func memTable(asked int64) uint64 {
	if asked == 0 {
		return memTableBytes
	}
	return uint64(min(max(asked, leastMemTable), memTableBytes))
}
