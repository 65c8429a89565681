package sim

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// This file makes a trial's clients read their large replies late, so that transactions wait for memory and give up
// their keys.

// leaveRepliesUnread starts the mix's first slow reader. No large reply is then read until readSomeReply.
func (w *serialTrial) leaveRepliesUnread() {
	w.Readers.PieceMillis, w.Readers.Pieces = unreadMillis, drawOne[int64](w.rng, 1, 2)
	w.startClient(drawOne(w.rng, w.mix.slowReaders...))
	w.runServers(20)
}

func (w *serialTrial) readSomeReply() {
	if n := len(w.Router.unread); n > 0 {
		w.note("a client reads a piece of its reply")
		w.Router.readPiece(w.rng.IntN(n))
	}
}

// memoryWaits counts the trials after which the core had reached each way around a wait for memory.
type memoryWaits struct{ ticketedYields, ticketlessYields int }

func (m *memoryWaits) record(stats rounds.LongStats) {
	m.ticketedYields += min(1, stats.Restarts[rounds.ReasonKeysWanted]-stats.TicketlessYields)
	m.ticketlessYields += min(1, stats.TicketlessYields)
}

func (m *memoryWaits) requireAll(t *testing.T) {
	t.Logf("waits for memory: %+v", *m)
	if min(m.ticketedYields, m.ticketlessYields) == 0 {
		t.Errorf("the histories miss a way around a wait for memory: %+v", *m)
	}
}

// limitToOneReply makes one unread reply exceed the budget for large values.
func limitToOneReply(c *step.Config) { c.LargeBytes = 1 }
