package router

import (
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/sys/cadence"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	// diskCheckInterval is how often the free space on the journal's disk is measured.
	diskCheckInterval = time.Second
	// A small disk can fill sooner. So it is also measured after 1/checkShare of the journal's capacity was written,
	// and at least minCheckBytes.
	checkShare, minCheckBytes = 8, 1 << 20
	// Those rows reach their files after that check, so another follows. It must precede the moment at which a cache
	// attributes a shortage to other files: see peers.DiskBounds.MayRecover.
	recheckDelay = 250 * time.Millisecond
)

// watchDiskSpace periodically reports the journal's remaining capacity to the core, until the router stops.
func (r *Router) watchDiskSpace() {
	for next := cadence.After(diskCheckInterval); ; r.checkDiskSpace() {
		select {
		case <-next:
			next = cadence.After(diskCheckInterval)
		case <-r.disk.due:
			next = time.After(recheckDelay)
		case <-r.stopping:
			return
		}
	}
}

func (r *Router) checkDiskSpace() {
	r.mu.Lock()
	j, broken := r.mu.journal, r.recovery.failure != nil
	r.mu.Unlock()
	if broken {
		return
	}
	r.disk.warnSlowSync(j.SyncDuration()) // also reports a sync that never returns
	r.disk.countInodes()
	capacity := r.disk.journalCapacity(j)
	r.disk.uncheckedRoom.Store(max(capacity/checkShare, minCheckBytes))
	diskID, used := j.MeasureFiles()
	r.stepFrom(j, 0, []step.Input{{Kind: step.InJournalSpace, Args: command.Args{N: capacity, M: used}, Token: diskID}})
	r.disk.logDiskFull(capacity)
}

// diskMonitor measures the journal's disk, and logs its problems.
type diskMonitor struct {
	*base
	full bool // the core was notified that the disk is nearly full; guarded by Router.mu

	uncheckedRoom atomic.Int64  // bytes that the journal may write before the next check is due
	due           chan struct{} // has room for one signal

	inodes atomic.Pointer[hostfs.Inodes] // nil until the first check
}

func (d *diskMonitor) countInodes() {
	if d.cfg.FS == nil {
		d.inodes.Store(new(hostfs.CountInodes(d.cfg.Data)))
	}
}

// countWrites makes a check due if a step's rows use up uncheckedRoom. It does not block.
func (d *diskMonitor) countWrites(e *step.Effects) {
	bytes := len(e.JournalBytes)
	for i := range e.Journal {
		bytes += len(e.Journal[i].Shared)
	}
	if bytes == 0 || d.uncheckedRoom.Add(-int64(bytes)) > 0 {
		return
	}
	select {
	case d.due <- struct{}{}:
	default:
	}
}

// journalCapacity returns how many more bytes of rows the journal can store. Each router of a raft group
// stores all rows, so there the smallest disk counts.
func (d *diskMonitor) journalCapacity(j *journal.Journal) int64 {
	if d.cfg.Leadership != nil {
		return d.cfg.Leadership.Capacity()
	}
	return j.CheckCapacity()
}

// logDiskFull logs when the journal's disk becomes full, and when it has free space again.
func (d *diskMonitor) logDiskFull(capacity int64) {
	d.coreLock.Lock()
	was := d.full
	d.full = capacity == 0
	d.coreLock.Unlock()
	if was != (capacity == 0) {
		d.log.Warn("the journal's disk became full or has free space again", zap.Bool("full", capacity == 0), zap.String("data", d.cfg.Data))
	}
}

// slowSync is the sync duration that triggers a warning, as on servers.
const slowSync = 500 * time.Millisecond

// warnSlowSync logs a slow sync, which delays every write that waits for the journal.
func (d *diskMonitor) warnSlowSync(sync time.Duration) {
	if sync >= slowSync {
		d.log.Warn("the journal's disk is slow", zap.Duration("sync", sync), zap.String("data", d.cfg.Data))
	}
}
