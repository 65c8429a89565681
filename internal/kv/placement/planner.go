package placement

import (
	"iter"
	"math"
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv"
)

// Target says how the copies are to be spread.
type Target struct {
	Servers uint64            // that are to have copies, one bit each
	Copies  int               // of each partition: not more than there are servers
	Zones   [MaxServers]uint8 // servers with the same number fail together; 0: no other does
}

// Has reports whether the server is to have copies.
func (w *Target) Has(n Server) bool { return w.Servers>>n&1 == 1 }

// All yields those that are to have copies.
func (w *Target) All() iter.Seq[Server] {
	return func(yield func(Server) bool) {
		for rest := w.Servers; rest != 0 && yield(Server(bits.TrailingZeros64(rest))); rest &= rest - 1 {
		}
	}
}

// Change is a copy that joins a partition, or one that leaves it.
type Change struct {
	Partition kv.Partition
	Server    Server
	Leaves    bool
}

// Next returns the change to make next, so that each partition gets its copies, in zones of their own, and
// each server as many as the others. ok is false if there is none. Partitions that can't change now are in
// waits.
//
// If there are fewer zones than copies, each zone has as few copies of a partition as possible. The servers
// of a zone that is smaller than others may have more copies.
//
// It goes by the places alone. So who stops in the middle, or wishes for something else, need not say how
// far the last wish had come. An old copy leaves after the new one has joined. Only if all places are in
// use, it leaves first.
//
// As few copies join as possible where servers are added or taken away. In a series of random wishes there
// were 5 in 1,000 more.
func (t *Places) Next(w Target, waits func(kv.Partition) bool) (next Change, ok bool) {
	s := spread{Places: t, Target: w, waits: waits}
	s.zone()
	s.choose()
	for p := range kv.Partition(kv.Partitions) {
		if leaving := t[p].Used &^ s.stay[p]; leaving != 0 && !waits(p) && (s.lacks(p) == 0 || t.Full(p)) {
			return Change{Partition: p, Server: t.Server(p, bits.TrailingZeros8(leaving)), Leaves: true}, true
		}
	}
	if next, ok = s.missing(); ok {
		return next, true
	}
	return s.level()
}

// Lacks is how many copies have still to join for a wish at least. Without zones it is seldom one more.
func (t *Places) Lacks(w Target) int {
	s := spread{Places: t, Target: w}
	s.zone()
	s.choose()
	lacking := 0
	for p := range kv.Partition(kv.Partitions) {
		lacking += s.lacks(p)
	}
	return max(lacking, s.filling())
}

// Moves is how many copies have still to move for a wish: those that join, and those that leave without that.
func (t *Places) Moves(w Target) int { return t.Lacks(w) + max(0, t.surplus(w)) }

// surplus is how many more copies there are than a wish needs.
func (t *Places) surplus(w Target) (copies int) {
	for p := range t {
		copies += bits.OnesCount8(t[p].Used) - w.Copies
	}
	return copies
}

// Keeps is how many of its copies each server can keep at most. Zones may take others, and give it new ones.
func (t *Places) Keeps(w Target) [MaxServers]int {
	s := spread{Places: t, Target: w}
	s.zone()
	s.choose()
	return s.load
}

// Shares is how many copies each server has once the wish is fulfilled, or one less.
func (w Target) Shares() (of [MaxServers]int) {
	s := spread{Target: w}
	s.zone()
	s.levels(func(servers uint64, copies int) {
		for n := range s.All() {
			if servers>>n&1 == 1 {
				of[n] = copies / bits.OnesCount64(servers)
			}
		}
	})
	return of
}

// spread is what a wish means for the places as they are.
type spread struct {
	*Places
	Target
	waits func(kv.Partition) bool
	near  [MaxServers]uint64   // the servers in the zone of each
	share int                  // how many copies of a partition a zone may have: 1 if there are enough zones
	stay  [kv.Partitions]uint8 // copies that need not leave
	load  [MaxServers]int      // how many of those each server has
}

// zone finds out which servers are in the same zone, and how few copies of a partition each zone can do with.
func (s *spread) zone() {
	for n := range s.All() {
		for m := range s.All() {
			if n == m || s.Zones[n] != 0 && s.Zones[n] == s.Zones[m] {
				s.near[n] |= 1 << m
			}
		}
	}
	for s.share = 1; s.share < s.Copies && s.room() < s.Copies; s.share++ {
	}
}

// room is how many copies a partition may have, with the share that a zone may have of them.
func (s *spread) room() (copies int) {
	for n := range s.All() {
		if bits.OnesCount64(s.near[n]&(1<<n-1)) < s.share {
			copies++
		}
	}
	return copies
}

// fits reports whether the partition may have a copy on server n, beside these copies.
func (s *spread) fits(p kv.Partition, copies uint8, n Server) bool {
	if s.near[n] == 1<<n {
		return true
	}
	same := 0
	for i, m := range s.Places[p].Servers {
		if copies>>i&1 == 1 && s.near[n]>>m&1 == 1 {
			same++
		}
	}
	return same < s.share
}

// choose finds the copies that stay. Where there are too many, the fullest servers give theirs up.
func (s *spread) choose() {
	for p := range s.stay {
		for i, n := range s.Places[p].Servers {
			if s.Places[p].Used>>i&1 == 1 && s.Servers>>n&1 == 1 && s.lacks(kv.Partition(p)) > 0 && s.fits(kv.Partition(p), s.stay[p], Server(n)) {
				s.stay[p] |= 1 << i
				s.load[n]++
			}
		}
	}
	for better := true; better; {
		better = false
		for p := range s.stay {
			if s.Places[p].Used != s.stay[p] && s.swap(kv.Partition(p)) {
				better = true
			}
		}
	}
}

// swap lets another copy of the partition stay, if that makes the servers more equal.
func (s *spread) swap(p kv.Partition) bool {
	leaving := s.Places[p].Used &^ s.stay[p]
	for stay := s.stay[p]; stay != 0; stay &= stay - 1 {
		for rest := leaving; rest != 0; rest &= rest - 1 {
			i, j := bits.TrailingZeros8(stay), bits.TrailingZeros8(rest)
			n, m := s.Places[p].Servers[i], s.Places[p].Servers[j]
			if s.Servers>>m&1 == 1 && s.load[n] > s.load[m]+1 && s.fits(p, s.stay[p]^1<<i, Server(m)) {
				s.stay[p] ^= 1<<i | 1<<j
				s.load[n]--
				s.load[m]++
				return true
			}
		}
	}
	return false
}

// lacks is how many copies the partition needs besides those that stay.
func (s *spread) lacks(p kv.Partition) int { return s.Copies - bits.OnesCount8(s.stay[p]) }

// missing gives the emptiest server a copy of a partition that lacks one.
func (s *spread) missing() (Change, bool) {
	best := Change{}
	found := false
	for p := range kv.Partition(kv.Partitions) {
		if s.lacks(p) == 0 || s.waits(p) {
			continue
		}
		for n := range s.All() {
			if s.Copy(p, n) < 0 && (!found || s.load[n] < s.load[best.Server]) && s.fits(p, s.stay[p], n) {
				best, found = Change{Partition: p, Server: n}, true
			}
		}
	}
	return best, found
}

// level has an emptier server take a copy from a fuller one, if that has at least two more.
func (s *spread) level() (best Change, found bool) {
	least := math.MaxInt
	for n := range s.All() {
		least = min(least, s.load[n])
	}
	more := 1
	for p := range kv.Partition(kv.Partitions) {
		for i, n := range s.Places[p].Servers {
			if s.stay[p]>>i&1 == 0 || s.load[n]-least <= more || s.waits(p) {
				continue
			}
			for m := range s.All() {
				if s.load[n]-s.load[m] > more && s.Copy(p, m) < 0 && s.fits(p, s.stay[p]^1<<i, m) {
					more, found = s.load[n]-s.load[m], true
					if best = (Change{Partition: p, Server: m}); s.Full(p) {
						best = Change{Partition: p, Server: Server(n), Leaves: true}
					}
				}
			}
		}
	}
	return best, found
}

// filling is how many copies must join for the servers to be level.
func (s *spread) filling() (joins int) {
	s.levels(func(servers uint64, copies int) { joins += s.short(servers, copies) })
	return joins
}

// levels tells which servers share how many copies evenly. Those of a zone that can't have its part are level
// among themselves.
func (s *spread) levels(share func(servers uint64, copies int)) {
	rest, copies := s.Servers, kv.Partitions*s.Copies
	for small := true; small; {
		small = false
		for n := range s.All() {
			zone := s.near[n]
			size := bits.OnesCount64(zone)
			if room := kv.Partitions * min(size, s.share); zone&rest != 0 && copies*size > room*bits.OnesCount64(rest) {
				share(zone, room)
				rest, copies, small = rest&^zone, copies-room, true
			}
		}
	}
	share(rest, copies)
}

// short is how many copies these servers need from others to share so many.
func (s *spread) short(servers uint64, copies int) (joins int) {
	each, more := copies/bits.OnesCount64(servers), copies%bits.OnesCount64(servers) // more servers have one more
	for n, load := range s.load {
		if servers>>n&1 == 1 {
			joins += max(0, each-load)
			more -= min(1, max(0, load-each))
		}
	}
	return joins + max(0, more)
}
