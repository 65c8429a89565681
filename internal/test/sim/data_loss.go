package sim

import (
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// DiskObserver follows what the disks gain and lose.
type DiskObserver interface {
	// Writing is called with each record that a server is about to apply.
	Writing(w *replica.Write)
	// Hinting is called with the key of each hint that a router queues for its journal.
	Hinting(db kv.DB, key []byte)
	// LosingVolume is called before a server's volume is wiped, damaged, or replaced by older, if that is not
	// nil.
	LosingVolume(n placement.Server, older serverdisk.Volume)
	// LosingPower is called before a running server loses unsynced writes.
	LosingPower(n placement.Server)
}

func (f gcObserver) Apply(batch []replica.Write, outcomes []replica.Outcome) (replica.LSN, error) {
	for i := range batch {
		if o := f.s.w.Disks; o != nil {
			o.Writing(&batch[i])
		}
		if onWrite := f.s.w.OnWrite; onWrite != nil {
			onWrite(&batch[i])
		}
	}
	return f.Store.Apply(batch, outcomes)
}

func (s *Server) losingVolume(older serverdisk.Volume) {
	if o := s.w.Disks; o != nil {
		o.LosingVolume(s.number, older)
	}
}

func (w *World) observeJournalOp(op *journaldisk.Op) {
	row := rows.ReadRow([]byte(op.Key), op.Value)
	if row.Kind == rows.RowHint && w.OnHint != nil {
		w.OnHint(row.Partition)
	}
	if row.Kind == rows.RowHint && w.Disks != nil && !op.Delete {
		w.Disks.Hinting(row.DB, row.Key)
	}
}
