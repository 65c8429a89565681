package campaign

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// Exclusions holds the clients and keys that shrinking has removed from a plan, as bit sets.
type Exclusions struct{ Clients, Keys uint64 }

// excludes reports whether the call's client or key was removed.
func (s *Exclusions) excludes(c *oracle.Call) bool {
	return s.Clients>>c.Client&1 == 1 || c.Key >= 0 && s.Keys>>c.Key&1 == 1
}

// formatNumbers formats a bit set in the format of ParseNumbers: 0,2.
func formatNumbers(set uint64) string {
	var parts []string
	for ; set != 0; set &= set - 1 {
		parts = append(parts, strconv.Itoa(bits.TrailingZeros64(set)))
	}
	return strings.Join(parts, ",")
}

// ParseNumbers parses a comma-separated list of numbers below 64 into a bit set. The list may be empty.
func ParseNumbers(text string) (set uint64, err error) {
	if text == "" {
		return 0, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseUint(part, 10, 6)
		if err != nil {
			return 0, fmt.Errorf("%q is not a list like 0,2 of numbers below 64", text)
		}
		set |= 1 << n
	}
	return set, nil
}

// shrinkExclusions removes clients and keys one at a time, and keeps each removal if the plan still fails.
func (p *Plan) shrinkExclusions(fails func() bool) {
	for c := range p.Clients {
		p.tryExclude(&p.Excluded.Clients, c, fails)
	}
	for k := range p.Keys {
		p.tryExclude(&p.Excluded.Keys, k, fails)
	}
}

func (p *Plan) tryExclude(set *uint64, n int, fails func() bool) {
	before := *set
	if *set |= 1 << n; *set != before && !fails() {
		*set = before
	}
}
