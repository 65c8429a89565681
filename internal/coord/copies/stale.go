package copies

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
)

// Staleness describes the replicas that may lack a record without any durable state saying so.
type Staleness struct {
	Copies       reqtable.Copies
	HintUnsynced bool // a replica's hint may not be synced yet
	Dirty        bool // a replica is dirty and needs repair
}

// FindStale returns the replicas that must be sent the record, or get a hint for it, before a client sees
// it. Otherwise a later read could regress from version 2 to version 1.
func (k *Responses) FindStale(f *Facts, found kv.Head) (l Staleness) {
	if !found.Exists() {
		return l
	}
	hint := &f.Hint
	newer := found.Newer(hint.Head)
	settled := f.History.isSettled(found.Version)
	for i := range k.Of.All() {
		c := k.Copy(i)
		bit := reqtable.Copies(1) << i
		owed, responded := hint.Owed&bit != 0, c.State >= None
		head := f.unlessFlushed(c.Head)
		switch {
		case c.Corrupt, owed && (newer && !f.Repair || responded && f.Repair):
			l.Copies |= bit
		case k.Corrupt.Has(i) && responded && head == found:
			l.Copies |= bit
		case responded && (head == found || !head.Exists() && f.GCHorizon.Collects(found)):
		case f.Repair:
			if responded || !settled && !owed {
				l.Copies |= bit
			}
		case owed:
			l.HintUnsynced = l.HintUnsynced || !settled
		case !responded && (settled || found.Version.Seq > f.History.Began && !f.History.Failed):
		case settled && f.Dirty&bit != 0:
			l.Dirty = true
		default:
			l.Copies |= bit
		}
	}
	return l
}
