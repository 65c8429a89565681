package size

import (
	"math"
	"strconv"
	"strings"
)

var units = []struct {
	name   string
	factor int64
}{
	{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}, // used by Format
	{"GB", 1 << 30}, {"MB", 1 << 20}, {"KB", 1 << 10}, {"G", 1e9}, {"M", 1e6}, {"K", 1e3}, {"", 1},
}

// Parse parses a byte size with an optional, case-insensitive unit, as Redis does: 1gb is 2^30 bytes and 1g
// is 10^9. 1GiB is 2^30 bytes too. It returns false for invalid text or a size above MaxInt64.
func Parse(text string) (int64, bool) {
	digits := strings.TrimRight(text, "bBgGiIkKmM")
	n, err := strconv.ParseUint(digits, 10, 63)
	for _, u := range units {
		if strings.EqualFold(text[len(digits):], u.name) {
			return int64(n) * u.factor, err == nil && int64(n) <= math.MaxInt64/u.factor
		}
	}
	return 0, false
}

// Format formats n with the largest unit that divides it.
func Format(n int64) string {
	for _, u := range units {
		if n >= u.factor && n%u.factor == 0 {
			return strconv.FormatInt(n/u.factor, 10) + u.name
		}
	}
	return strconv.FormatInt(n, 10) + "B"
}
