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
	defer r.running.Done()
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
	j, broken := r.mu.journal, r.mu.journalErr != nil
	r.mu.Unlock()
	if broken {
		return
	}
	r.warnSlowSync(j.SyncDuration()) // also reports a sync that never returns
	capacity := r.journalCapacity(j)
	r.stepFrom(j, []step.Input{{Kind: step.InJournalSpace, Args: command.Args{N: capacity}}})
	r.logDiskFull(capacity)
}

// journalCapacity returns how many more bytes of rows the journal can store. Each router of a raft group
// stores all rows, so there the smallest disk counts.
func (r *Router) journalCapacity(j *journal.Journal) int64 {
	if r.cfg.Leadership != nil {
		return r.cfg.Leadership.Capacity()
	}
	return j.CheckCapacity()
}

// logDiskFull logs when the journal's disk becomes full, and when it has free space again.
func (r *Router) logDiskFull(capacity int64) {
	r.mu.Lock()
	was := r.mu.diskFull
	r.mu.diskFull = capacity == 0
	r.mu.Unlock()
	if was != (capacity == 0) {
		r.log.Warn("the journal's disk became full or has free space again", zap.Bool("full", capacity == 0), zap.String("data", r.cfg.Data))
	}
}
