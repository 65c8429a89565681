package wire

import "strings"

// Policy says which keys go when the store is above its limit of memory. The names are those of
// Redis' setting maxmemory-policy.
type Policy uint8

// What a Policy goes by.
const (
	NoEviction   Policy = 0 // no key goes: writes are refused
	LRU          Policy = 1 // the one that was used longest ago
	LFU          Policy = 2 // the one that is used least often
	Random       Policy = 3
	FirstExpires Policy = 4 // the one that expires first

	// OnlyVolatile is added if only keys that have an expiry may go.
	OnlyVolatile Policy = 8
)

var policyNames = [...]string{
	NoEviction: "noeviction", LRU: "allkeys-lru", LFU: "allkeys-lfu", Random: "allkeys-random",
	OnlyVolatile | LRU: "volatile-lru", OnlyVolatile | LFU: "volatile-lfu",
	OnlyVolatile | Random: "volatile-random", OnlyVolatile | FirstExpires: "volatile-ttl",
}

// ParsePolicy reads a name, in upper or lower case.
func ParsePolicy(name string) (p Policy, ok bool) {
	for i, n := range policyNames {
		if n != "" && strings.EqualFold(n, name) {
			return Policy(i), true
		}
	}
	return 0, false
}

// PolicyNames lists all names.
func PolicyNames() (list []string) {
	for _, n := range policyNames {
		if n != "" {
			list = append(list, n)
		}
	}
	return list
}

// Known reports whether there is a policy with this number.
func (p Policy) Known() bool { return int(p) < len(policyNames) && policyNames[p] != "" }

// String is the name.
func (p Policy) String() string {
	if !p.Known() {
		return "unknown"
	}
	return policyNames[p]
}

// By is what the policy goes by, without OnlyVolatile.
func (p Policy) By() Policy { return p &^ OnlyVolatile }
