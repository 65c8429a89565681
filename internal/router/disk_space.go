package router

import (
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/journal"
)

// diskCheckInterval is how often the free space on the journal's disk is measured.
const diskCheckInterval = time.Second

// watchDiskSpace periodically reports the journal's remaining capacity to the core, until the router stops.
func (r *Router) watchDiskSpace() {
	ticker := time.NewTicker(diskCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.checkDiskSpace()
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
	capacity := r.disk.journalCapacity(j)
	r.stepFrom(j, 0, []step.Input{{Kind: step.InJournalSpace, Args: command.Args{N: capacity}}})
	r.disk.logDiskFull(capacity)
}

// diskMonitor measures the journal's disk, and logs its problems.
type diskMonitor struct {
	*base
	full bool // the core was notified that the disk is nearly full; guarded by Router.mu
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
