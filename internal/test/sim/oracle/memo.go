package oracle

import "github.com/zeebo/xxh3"

// memo records the positions that a search has visited: the calls of known outcome that had taken effect,
// the key's state, and for each such pair the sets of calls with an unknown outcome that had taken effect.
// A position with a superset of the latter has fewer options left, so it need not be explored.
type memo struct {
	first   map[xxh3.Uint128]int32 // by hash of the known calls and the state: index of the first set
	next    []int32                // by set: index of the next set with the same hash; 0: none
	sets    []uint64
	work    int
	maxWork int
}

// stateWork is the cost of a state, relative to comparing one set.
const stateWork = 16

func (m *memo) full() bool { return m.work > m.maxWork }

// enter records a position. It reports false if the search has been there before, with the same calls of
// unknown outcome or a subset.
func (m *memo) enter(place xxh3.Uint128, unknown []uint64) bool {
	m.work += stateWork
	first, was := m.first[place]
	for i, more := first, was; more; i, more = m.next[i], m.next[i] != 0 {
		if m.work++; isSubset(m.sets[int(i)*len(unknown):], unknown) {
			return false
		}
	}
	here := int32(len(m.next))
	m.sets = append(m.sets, unknown...)
	if !was {
		m.first[place] = here
		m.next = append(m.next, 0)
		return true
	}
	m.next = append(m.next, m.next[first])
	m.next[first] = here
	return true
}

// isSubset reports whether one bit set is contained in another.
func isSubset(set, other []uint64) bool {
	for i, w := range other {
		if set[i]&^w != 0 {
			return false
		}
	}
	return true
}
