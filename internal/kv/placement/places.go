package placement

import (
	"iter"
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv"
)

// Places says which servers have the copies of each partition.
type Places [kv.Partitions]Place

// Place is where the copies of one partition are. Copy i is on server Servers[i], if bit i of Used is set.
type Place struct {
	Servers [MaxCopies]uint8
	Used    uint8
}

// NewPlaces spreads the copies of a new store: those of partition 0 are on servers 0 and 1, and so on.
func NewPlaces(g Geometry) *Places {
	t := &Places{}
	for p := range t {
		for i := range g.Copies() {
			t[p].Servers[i] = uint8(g.Server(kv.Partition(p), i))
			t[p].Used |= 1 << i
		}
	}
	return t
}

// Server is the server that has copy i of the partition.
func (t *Places) Server(p kv.Partition, i int) Server { return Server(t[p].Servers[i]) }

// Copy is the index of the server's copy of the partition, or -1 if it has none.
func (t *Places) Copy(p kv.Partition, s Server) int {
	for i, n := range t[p].Servers {
		if Server(n) == s && t[p].Used>>i&1 == 1 {
			return i
		}
	}
	return -1
}

// PartitionsOf yields the partitions of which the server has a copy, each with the copy's index.
func (t *Places) PartitionsOf(s Server) iter.Seq2[kv.Partition, int] {
	return func(yield func(kv.Partition, int) bool) {
		for p := range kv.Partition(kv.Partitions) {
			if i := t.Copy(p, s); i >= 0 && !yield(p, i) {
				return
			}
		}
	}
}

// Usual reports whether the server has no copy but those that a new store gives it.
func (t *Places) Usual(g Geometry, s Server) bool {
	for p := range t.PartitionsOf(s) {
		if g.Copy(p, s) < 0 {
			return false
		}
	}
	return true
}

// Full reports whether the partition has no place for another copy.
func (t *Places) Full(p kv.Partition) bool { return t[p].Used == 1<<MaxCopies-1 }

// Make makes a change. A copy that joins gets the first place that is free.
func (t *Places) Make(c Change) {
	p := &t[c.Partition]
	if c.Leaves {
		p.Used &^= 1 << t.Copy(c.Partition, c.Server)
		return
	}
	free := bits.TrailingZeros8(^p.Used)
	p.Servers[free] = uint8(c.Server)
	p.Used |= 1 << free
}

// valid reports whether there are copies, each on a server of its own.
func (p *Place) valid() bool {
	on := uint64(0)
	for i, n := range p.Servers {
		if p.Used>>i&1 == 1 {
			if n >= MaxServers || on>>n&1 == 1 {
				return false
			}
			on |= 1 << n
		}
	}
	return on != 0 && p.Used < 1<<MaxCopies
}
