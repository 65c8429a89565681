package top

import (
	"cmp"
	"math"
	"strings"
)

const (
	maxPrefixes, maxPrefixParts, maxPrefixBytes = 10_000, 2, 100
	// A part of a key is taken for an ID if it is longer than maxNameBytes, or starts with a digit, or has
	// several digits.
	maxNameBytes = 20
	separators   = ":/|._-"
)

// Prefix is the keys of a database that begin alike, with their size in one replica. The numbers are
// estimates unless the report is complete.
type Prefix struct {
	DB     int   `json:"db"`
	Prefix Text  `json:"prefix"` // empty for all other keys
	Keys   int64 `json:"keys"`
	Bytes  int64 `json:"bytes"`
}

// findPrefix returns the first parts of a key, up to an ID. It splits at the first of the separators that
// the key has. A leading part of one character, as in Django's ":1:", does not count.
func findPrefix(key string) string {
	key = key[:min(len(key), maxPrefixBytes)]
	i := strings.IndexFunc(separators, func(s rune) bool { return strings.ContainsRune(key, s) })
	if i < 0 {
		return ""
	}
	end := 0
	for parts := 0; parts < maxPrefixParts; {
		part, _, found := strings.Cut(key[end:], separators[i:i+1])
		counts := parts > 0 || len(part) > 1
		if !found || counts && isID(part) {
			break
		}
		end += len(part) + 1
		if counts {
			parts++
		}
	}
	return key[:end]
}

func isID(part string) bool {
	const digits = "0123456789"
	first := strings.IndexAny(part, digits)
	return len(part) > maxNameBytes || first == 0 || first != strings.LastIndexAny(part, digits)
}

// prefixSizes sums up keys by their prefix and type.
type prefixSizes map[prefixName]prefixSize

type prefixName struct {
	db              int
	prefix, keyType string
}

type prefixSize struct{ keys, bytes float64 }

func (m prefixSizes) add(name prefixName, size prefixSize) {
	if _, known := m[name]; !known && len(m) >= maxPrefixes {
		name.prefix = ""
	}
	m[name] = prefixSize{m[name].keys + size.keys, m[name].bytes + size.bytes}
}

// merge adds the keys of a sample, without their types. weigh returns how many keys each one stands for.
func (m prefixSizes) merge(sample prefixSizes, weigh func(keyType string) float64) {
	for name, size := range sample {
		weight := weigh(name.keyType)
		m.add(prefixName{db: name.db, prefix: name.prefix}, prefixSize{weight * size.keys, weight * size.bytes})
	}
}

func weighExactly(string) float64 { return 1 }

// extrapolate merges a sample that stands for all keys of a database that m lacks. Of the searched types, m
// lacks only those in the sample.
func (m prefixSizes) extrapolate(db database, sample prefixSizes, searched map[string]bool) {
	unknown, sampled := float64(db.keys), 0.0
	for name, size := range m {
		if name.db == db.number {
			unknown -= size.keys
		}
	}
	for name, size := range sample {
		if searched[name.keyType] {
			unknown -= size.keys
		} else {
			sampled += size.keys
		}
	}
	m.merge(sample, func(keyType string) float64 {
		if searched[keyType] {
			return 1
		}
		return max(1, unknown/sampled)
	})
}

// rank returns the largest prefixes after a merge.
func (m prefixSizes) rank(rows int) []Prefix {
	list := []Prefix{}
	for name, size := range m {
		p := Prefix{name.db, Text(name.prefix), int64(math.Round(size.keys)), int64(math.Round(size.bytes))}
		list = insertRanked(list, p, rows, func(a, b Prefix) int {
			return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.DB, b.DB), cmp.Compare(a.Prefix, b.Prefix))
		})
	}
	return list
}
