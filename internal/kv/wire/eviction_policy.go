package wire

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

// Policies returns all policies.
func Policies() (list []Policy) {
	for p := range Policy(len(policyNames)) {
		if p.Known() {
			list = append(list, p)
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
