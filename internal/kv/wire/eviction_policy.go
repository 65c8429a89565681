package wire

import "strings"

// Policy is the eviction policy, which selects the keys to remove when the store exceeds its memory limit.
// The names match Redis' maxmemory-policy setting.
type Policy uint8

// Eviction criteria.
const (
	NoEviction   Policy = 0 // evict nothing; reject writes
	LRU          Policy = 1 // least recently used
	LFU          Policy = 2 // least frequently used
	Random       Policy = 3
	FirstExpires Policy = 4 // earliest expiry

	// OnlyVolatile is a flag that restricts eviction to keys with an expiry.
	OnlyVolatile Policy = 8
)

var policyNames = [...]string{
	NoEviction: "noeviction", LRU: "allkeys-lru", LFU: "allkeys-lfu", Random: "allkeys-random",
	OnlyVolatile | LRU: "volatile-lru", OnlyVolatile | LFU: "volatile-lfu",
	OnlyVolatile | Random: "volatile-random", OnlyVolatile | FirstExpires: "volatile-ttl",
}

// ParsePolicy parses a policy name, ignoring case.
func ParsePolicy(name string) (p Policy, ok bool) {
	for i, n := range policyNames {
		if n != "" && strings.EqualFold(n, name) {
			return Policy(i), true
		}
	}
	return 0, false
}

// PolicyNames returns the names of all policies.
func PolicyNames() (list []string) {
	for _, n := range policyNames {
		if n != "" {
			list = append(list, n)
		}
	}
	return list
}

// Known reports whether p is a valid policy.
func (p Policy) Known() bool { return int(p) < len(policyNames) && policyNames[p] != "" }

// String returns the policy's name.
func (p Policy) String() string {
	if !p.Known() {
		return "unknown"
	}
	return policyNames[p]
}

// By returns the eviction criterion: p without OnlyVolatile.
func (p Policy) By() Policy { return p &^ OnlyVolatile }
