package journal

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/router/journal/blocksum"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// volume is the folder of a journal, locked over all its openings.
type volume struct {
	dir       string
	fs        vfs.FS
	geometry  placement.Geometry
	adopting  bool   // see resetGeometry
	memTable  uint64 // bytes
	lock      *pebble.Lock
	reserve   *reserve
	abandoned int // openings that failed
}

func lockVolume(dir string, o Options) (*volume, error) {
	v := &volume{dir: dir, fs: o.FS, geometry: o.Geometry, adopting: o.Adopt, memTable: memTable(o.MemTable)}
	if v.fs == nil {
		v.fs = hostfs.FS
	}
	if err := v.fs.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("journal %s can't be made: %w; give --data a folder that this user may write", dir, err)
	}
	var err error
	if v.lock, err = pebble.LockDirectory(dir, v.fs); err != nil {
		return nil, fmt.Errorf("journal %s can't be locked: %w; if another router uses it, stop that one, else give --data a folder that this user may write", dir, err)
	}
	v.reserve, v.memTable = newReserve(v.fs, dir, v.memTable)
	v.fs = blocksum.FS(v.reserve)
	return v, nil
}

const (
	// maxAbandoned is how many failed openings a process keeps: each keeps its goroutines, its open
	// files and its memory (two memtables and a cache: 40 MiB at most).
	maxAbandoned = 3
	// hangPatience is how long the end of a failed journal waits for calls under way.
	hangPatience = time.Second
)

// ErrSpent: the volume failed so often that only a new process may open it again.
var ErrSpent = errors.New("the journal failed too often to be opened again in this process")

// ErrHangs means that a call of the failed journal to its disk has not returned. The volume may be
// opened again once it has.
var ErrHangs = errors.New("a call to its disk has not returned")

var errDismantled = errors.New("the journal was dismantled")

// Reopen opens the volume of a journal that failed, and returns a new journal. Whatever is found
// there is synced then, and includes all that was reported as synced. After an error try again
// later, unless it is ErrSpent.
func (j *Journal) Reopen() (*Journal, error) {
	if j.Err() == nil {
		panic("journal: an open journal is opened again")
	}
	if !j.counted {
		j.counted = true
		j.abandoned++
	}
	if j.abandoned > maxAbandoned {
		return nil, ErrSpent
	}
	select {
	case <-j.fence.idle():
	default:
		return nil, fmt.Errorf("journal %s: %w", j.dir, ErrHangs)
	}
	if err := j.probe(); err != nil {
		return nil, fmt.Errorf("journal %s: its disk was tried: %w", j.dir, err)
	}
	return j.open()
}

// release gives the volume of a failed journal back, if nothing of it can change the disk any more.
func (j *Journal) release() error {
	select {
	case <-j.fence.idle():
		return j.lock.Close()
	case <-time.After(hangPatience):
		return ErrHangs
	}
}

// SetAside closes a journal that was opened but not started, because of what was found in it. It
// can be opened again later.
func (j *Journal) SetAside(cause error) {
	if j.Err() == nil && j.guard(j.db.Close) == nil {
		j.counted = true // it keeps nothing
	}
	j.fail(cause)
}

// Dismantle frees the memory of a failed journal: goroutines, tables, cache. It is for the
// simulator, in which journals fail by the thousand. A router keeps what has failed (see
// maxAbandoned), because nobody knows what the store library does with the errors that its last
// calls get.
func (j *Journal) Dismantle() {
	if j.Err() == nil {
		panic("journal: an open journal is dismantled")
	}
	close(j.fence.ended)
	go func() {
		if j.started() {
			<-j.done
		}
		if j.db != nil {
			_ = j.db.Close() // whatever it finds wrong
		}
	}()
}
