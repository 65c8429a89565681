package campaign

import (
	"fmt"
	"strconv"
	"strings"
)

// shrink minimizes a failing plan by delta debugging: it removes steps as long as the same promise is still
// violated, using at most the given number of runs. It then removes clients and keys, and records those in
// p. It returns the steps to skip.
func shrink(p *Plan, promise string, runs int) []bool {
	skip := make([]bool, len(p.List))
	fails := func(skip []bool) bool {
		runs--
		out := Run(p, skip, false)
		return out.Failure != nil && out.Failure.Promise == promise && !out.Failure.Inconclusive
	}
	for size := len(p.List) / 2; size >= 1 && runs > 0; {
		removed := false
		for from := 0; from < len(p.List) && runs > 0; from += size {
			try, some := append([]bool(nil), skip...), false
			for i := from; i < min(from+size, len(p.List)); i++ {
				some = some || !try[i]
				try[i] = true
			}
			if some && fails(try) {
				skip, removed = try, true
			}
		}
		if size == 1 && !removed {
			break
		}
		if !removed || size > 1 {
			size = max(1, size/2)
		}
	}
	p.shrinkExclusions(func() bool { return runs > -exclusionRuns && fails(skip) })
	return skip
}

// exclusionRuns is the number of extra runs allowed for removing clients and keys.
const exclusionRuns = 40

// formatSteps lists the steps that are not skipped, in the format of ParseSteps: 3-5,9.
func formatSteps(skip []bool) string {
	var parts []string
	for i := 0; i < len(skip); i++ {
		if skip[i] {
			continue
		}
		from := i
		for i+1 < len(skip) && !skip[i+1] {
			i++
		}
		if i == from {
			parts = append(parts, strconv.Itoa(i))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", from, i))
		}
	}
	if parts == nil {
		return "none"
	}
	return strings.Join(parts, ",")
}

// ParseSteps parses a list of steps to keep, such as 3-5,9, and returns which of the n steps to skip.
func ParseSteps(text string, n int) ([]bool, error) {
	skip := make([]bool, n)
	for i := range skip {
		skip[i] = true
	}
	if text == "none" {
		return skip, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		a, b, ranged := strings.Cut(part, "-")
		if !ranged {
			b = a
		}
		from, err1 := strconv.Atoi(a)
		to, err2 := strconv.Atoi(b)
		if err1 != nil || err2 != nil || from < 0 || to >= n || from > to {
			return nil, fmt.Errorf("steps %q are not a list like 3-5,9 of the numbers 0 … %d", text, n-1)
		}
		for i := from; i <= to; i++ {
			skip[i] = false
		}
	}
	return skip, nil
}
