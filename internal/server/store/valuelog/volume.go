package valuelog

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/server/store/valuecache"
)

// volume is the state that requests and background work share: the log, and what memory holds of it.
//
// Invariants:
//  1. keydir equals the result of recovery from the checkpoint and the log, including digests and
//     totals.
//  2. synced <= lsn, and everything up to synced is durable.
//  3. Once failed is set, nothing more is written to the log.
type volume struct {
	dir  string
	fs   vfs.FS
	logf func(format string, args ...any)

	meta        metadata
	keydir      keydir.Directory
	log         log
	quota       quota.Monitor
	cache       *valuecache.Cache
	pendingFill pendingFill
	awaitsSpace bool // a batch waits in reclaimForBatch

	lsn    atomic.Uint64 // LSN of the latest batch
	synced atomic.Uint64
	failed atomic.Pointer[error]
	syncMu sync.Mutex // held by Sync and Close
}

func (v *volume) path(name string) string { return v.fs.PathJoin(v.dir, name) }

func (v *volume) err() error {
	if err := v.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// fail puts the store into a permanent error state. The first error wins.
func (v *volume) fail(err error) error {
	err = fmt.Errorf("volume %s: %w; it must be reopened and verified", v.dir, err)
	if v.failed.CompareAndSwap(nil, &err) {
		v.logf("%v", err)
	}
	return v.err()
}

// stateSum returns a checksum over all heads, the flush versions, the identity and the layout.
func (v *volume) stateSum() uint64 {
	return v.keydir.Sum() + v.meta.flushSum + v.meta.identitySum + v.meta.layoutSum
}

// lowOnSpace reports whether the disk is too full to tolerate garbage.
func (v *volume) lowOnSpace() bool {
	return v.quota.DiskPressure() != quota.Ample || v.log.pool.failed != nil || v.awaitsSpace
}

// beginFrame starts a frame. It fills the cache first, because the new frame reuses the previous frame's
// buffer.
func (v *volume) beginFrame(limit int64) error {
	v.FillCache()
	return v.log.beginFrame(limit)
}

// Sync makes all batches applied before the call durable, and returns the LSN of the last one.
func (v *volume) Sync() (replica.LSN, error) {
	v.syncMu.Lock()
	defer v.syncMu.Unlock()
	if err := v.err(); err != nil {
		return 0, err
	}
	lsn := v.lsn.Load() // read first: the sync may miss batches applied while it runs
	if err := v.log.sync(); err != nil {
		return 0, v.fail(err)
	}
	v.synced.Store(lsn)
	return replica.LSN(lsn), nil
}
