package router

import (
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/journal"
)

// roomEvery is how often the room on the journal's disk is looked at.
const roomEvery = time.Second

// watchRoom tells the core when the journal's disk is about full, and when it has room again.
func (r *Router) watchRoom() {
	defer r.running.Done()
	ticker := time.NewTicker(roomEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.checkRoom()
		case <-r.stopping:
			return
		}
	}
}

func (r *Router) checkRoom() {
	r.mu.Lock()
	j, broken := r.mu.journal, r.mu.broken != nil
	r.mu.Unlock()
	if broken {
		return
	}
	r.tellSlow(j.Syncing()) // it may hang
	room := r.measureRoom(j)
	r.stepFrom(j, []step.Input{{Kind: step.InJournalRoom, N: room}})
	r.tellRoom(room)
}

// measureRoom returns the bytes of rows that the journal can still take. Each router of a group stores all
// rows, so there the smallest disk counts.
func (r *Router) measureRoom(j *journal.Journal) int64 {
	if r.cfg.Lead != nil {
		return r.cfg.Lead.Room()
	}
	return j.CheckRoom()
}

// tellRoom writes to the log when the journal's disk gets full, and when it has room again.
func (r *Router) tellRoom(room int64) {
	r.mu.Lock()
	was := r.mu.tight
	r.mu.tight = room == 0
	r.mu.Unlock()
	if was != (room == 0) {
		r.log.Warn("the room on the journal's disk has changed", zap.Bool("full", room == 0), zap.String("data", r.cfg.Data))
	}
}
