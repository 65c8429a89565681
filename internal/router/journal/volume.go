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

// volume is a journal's directory. It stays locked across all openings.
type volume struct {
	dir       string
	diskID    uint64
	fs        vfs.FS
	geometry  placement.Geometry
	adopting  bool   // see resetGeometry
	memTable  uint64 // bytes
	hugeBatch int64  // bytes from which a batch is large for the router's memory limit
	lock      *pebble.Lock
	ballast   *ballastFS
	abandoned int // openings that failed
}

// hugeBatchTables is volume.hugeBatch as a multiple of Options.MemTable, which is a share of the memory limit.
const hugeBatchTables = 2

func lockVolume(dir string, o Options) (*volume, error) {
	v := &volume{dir: dir, fs: o.FS, geometry: o.Geometry, adopting: o.Adopt, memTable: clampMemTable(o.MemTable)}
	v.hugeBatch = hugeBatchTables * max(o.MemTable, int64(v.memTable))
	if v.fs == nil {
		v.fs = hostfs.FS
	}
	if err := v.fs.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("journal %s can't be created: %w; give --data a directory that this user can write to", dir, err)
	}
	var err error
	if v.lock, err = pebble.LockDirectory(dir, v.fs); err != nil {
		return nil, fmt.Errorf("journal %s can't be locked: %w; if another router uses it, stop that one, otherwise give --data a directory that this user can write to", dir, err)
	}
	v.diskID = hostfs.IdentifyDisk(dir)
	v.ballast, v.memTable = newBallastFS(v.fs, dir, v.memTable)
	v.ballast.zeroFillWAL = o.ZeroFillWAL
	if o.GrowBallast {
		v.ballast.startSmall()
	}
	v.fs = blocksum.FS(v.ballast)
	return v, nil
}

const (
	// maxAbandoned limits the failed openings per process. Each leaks its goroutines, open files and memory
	// (two memtables and a cache: 40 MiB at most).
	maxAbandoned = 3
	// releaseTimeout is how long closing a failed journal waits for disk operations in progress.
	releaseTimeout = time.Second
)

// ErrReopenLimit means that the journal has failed so often that only a new process may open it again.
var ErrReopenLimit = errors.New("the journal failed too often to be reopened in this process")

// ErrDiskHung means that a disk operation of the failed journal has not returned. The volume may be
// reopened once it has.
var ErrDiskHung = errors.New("an operation on its disk has not returned")

var errDismantled = errors.New("the journal was dismantled")

// Reopen opens the volume of a failed journal, and returns a new Journal. Its contents are durable, and
// include everything that was reported as synced. After any error but ErrReopenLimit, retry later.
func (j *Journal) Reopen() (*Journal, error) {
	if j.Err() == nil {
		panic("journal: an open journal is opened again")
	}
	if !j.counted {
		j.counted = true
		j.abandoned++
	}
	if j.abandoned > maxAbandoned {
		return nil, ErrReopenLimit
	}
	select {
	case <-j.fence.idle():
	default:
		return nil, fmt.Errorf("journal %s: %w", j.dir, ErrDiskHung)
	}
	if err := j.probe(); err != nil {
		return nil, fmt.Errorf("journal %s: the disk probe failed: %w", j.dir, err)
	}
	return j.open()
}

// release unlocks the volume of a failed journal, once no operation of it can change the disk.
func (j *Journal) release() error {
	select {
	case <-j.fence.idle():
		return j.lock.Close()
	case <-time.After(releaseTimeout):
		return ErrDiskHung
	}
}

// CloseUnstarted closes a journal that was opened but not started, because its contents could not be
// loaded. Reopen may be called on it later.
func (j *Journal) CloseUnstarted(cause error) {
	if j.Err() == nil && j.runUntilFailure(j.db.Close) == nil {
		j.counted = true // it leaks nothing, so Reopen must not count it
	}
	j.fail(cause)
}

// Dismantle frees the goroutines, memtables and cache of a failed journal. It is for the simulator, in
// which thousands of journals fail. A router leaks them instead (see maxAbandoned), because Pebble's
// reaction to errors from the unblocked calls is unspecified.
func (j *Journal) Dismantle() {
	if j.Err() == nil {
		panic("journal: an open journal is dismantled")
	}
	close(j.fence.dismantled)
	go func() {
		if j.started() {
			<-j.done
		}
		if j.db != nil {
			_ = j.db.Close() // errors are expected
		}
	}()
}
