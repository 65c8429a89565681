package hints

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
)

// Partitions is what is known of the copies of each partition, and what the package healing is to
// compare or repair.
type Partitions struct {
	// EndSeq is the journal sequence of the latest note that ended or was replaced. Until that is
	// synced, a restart would find the old note again.
	EndSeq [kv.Partitions]uint64
	// ProvedAt is when all copies were last proved equal, in Unix milliseconds. It is 0 if they
	// never were, or if something has happened since that may have made them differ.
	ProvedAt [kv.Partitions]int64
	// Moved counts what may have made the copies differ. A comparison proves nothing if Moved has
	// risen since it began.
	Moved [kv.Partitions]uint32

	// Generation is the number of the latest marks; it rises each time that marks are made. A
	// comparison ends only marks that were there when it began.
	Generation uint64

	Soon   bool                  // a comparison should come soon: it may prove something new
	Queued reqtable.PartitionSet // their copies differ, and they wait for their repair
	Owing  reqtable.PartitionSet // jobs pay their notes, page by page; some of these jobs have not begun
	Vain   reqtable.PartitionSet // repaired as far as servers have room: wait until they have more
	Wanted bool                  // a repair may begin or go on
}

// Unprove says that the partition's copies may differ from now on. A comparison that is under way
// does not prove them equal either.
func (s *Partitions) Unprove(p kv.Partition) {
	s.ProvedAt[p] = 0
	s.Moved[p]++
}

// Restore takes the generation of a mark that the journal knew at the router's start.
func (s *Partitions) Restore(generation uint64) { s.Generation = max(s.Generation, generation) }

// Prove says that all copies of the partition were equal at a time.
func (s *Partitions) Prove(p kv.Partition, at int64) { s.ProvedAt[p] = max(s.ProvedAt[p], at) }

// CompareSoon asks for a comparison: it may prove something new.
func (s *Partitions) CompareSoon() { s.Soon = true }

// BeginComparison is called when one begins.
func (s *Partitions) BeginComparison() { s.Soon = false }

// GoOn has the repairs go on at the end of this step.
func (s *Partitions) GoOn() { s.Wanted = true }

// BeginRepairs is called when they do.
func (s *Partitions) BeginRepairs() { s.Wanted = false }

// MoreRoom says that servers have more room than before: what was repaired in vain is tried again.
func (s *Partitions) MoreRoom() { s.Vain = reqtable.PartitionSet{} }

// QueueRepair asks for the repair of a partition.
func (s *Partitions) QueueRepair(p kv.Partition) {
	s.Queued.Add(p)
	s.Wanted = true
}

// Abandon forgets the writes under way, the payments, and all repairs.
func (c *Hints) Abandon() {
	c.Stamped, c.Counts.Reserved = copies.Unsettled{}, 0
	p := &c.Partitions
	p.Queued, p.Owing, p.Vain = reqtable.PartitionSet{}, reqtable.PartitionSet{}, reqtable.PartitionSet{}
	p.Wanted = false
	for p := range kv.Partition(kv.Partitions) {
		for e := range c.Table.All(p) {
			if e.Busy {
				c.Table.SetBusy(e, false)
			}
		}
	}
}
