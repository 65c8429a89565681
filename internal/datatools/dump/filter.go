package dump

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// Filter selects keys of a source. A filter that is set selects no function libraries.
type Filter struct {
	Patterns  [][]byte // as for SCAN; a key must match one, unless there are none
	Databases []int    // a key must be in one, unless there are none
}

// IsSet reports whether the filter has a condition.
func (f Filter) IsSet() bool { return len(f.Patterns)+len(f.Databases) > 0 }

// Selects reports whether a key passes the filter.
func (f Filter) Selects(db int, key []byte) (bool, error) {
	if len(f.Databases) > 0 && !slices.Contains(f.Databases, db) {
		return false, nil
	}
	for _, pattern := range f.Patterns {
		if match, ok := spec.Match(pattern, key); !ok {
			return false, fmt.Errorf("the pattern %.60q takes too long to match the key %.60q", pattern, key)
		} else if match {
			return true, nil
		}
	}
	return len(f.Patterns) == 0, nil
}
