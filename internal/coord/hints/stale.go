package hints

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
)

// DropStaleHints removes the hints for values that one of the given servers (a bitmap) has acknowledged. An
// adoption calls it for the servers that have outlived this journal on an intact volume, and then flags all
// replicas as dirty.
//
// Such a server has the value, or a newer record, or nothing because the key was deleted and the tombstone
// was collected. In the last case, replaying the hint would resurrect the key. In the others, anti-entropy
// repairs the remaining replicas. Hints for deletes stay, because they may be the only trace of the delete,
// and so do values that none of these servers has acknowledged, because they may be the only copy.
func (c *Hints) DropStaleHints(servers uint64) {
	for p := range kv.Partition(kv.Partitions) {
		var newer reqtable.Copies
		for i := range c.AllCopies(p).All() {
			if servers>>c.Peers.ServerOf(p, i).Number&1 == 1 {
				newer |= 1 << i
			}
		}
		for e := range c.Table.All(p) {
			if e.Head.Kind == kv.Live && e.Acked&newer != 0 {
				c.dropEntry(e)
				c.Counts.Collapsed++
			}
		}
	}
}
