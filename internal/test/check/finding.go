package check

import (
	"fmt"
	"sort"
)

// Rule names one of the store's guarantees.
type Rule string

// The rules. Undecided means that the FRESH check timed out, which also fails the run.
const (
	NoLoss      Rule = "NOLOSS"
	Fresh       Rule = "FRESH"
	NoGhost     Rule = "NOGHOST"
	OneStep     Rule = "ONESTEP" // a transaction is atomic and isolated
	Conv        Rule = "CONV"
	Live        Rule = "LIVE"
	PointInTime Rule = "MOMENT" // a backup is a point-in-time snapshot of all keys
	Undecided   Rule = "UNDECIDED"
)

// Finding is one violation of a rule.
type Finding struct {
	Rule   Rule   `json:"rule"`
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// String formats the finding as one line.
func (f Finding) String() string { return fmt.Sprintf("%s %s: %s", f.Rule, f.Key, f.Reason) }

// Keys returns the number of distinct keys that violate rule.
func Keys(findings []Finding, rule Rule) int {
	keys := map[string]bool{}
	for _, f := range findings {
		if f.Rule == rule {
			keys[f.Key] = true
		}
	}
	return len(keys)
}

func sortFindings(findings []Finding) {
	sort.SliceStable(findings, func(i, j int) bool {
		a, b := findings[i], findings[j]
		if a.Rule != b.Rule {
			return a.Rule < b.Rule
		}
		return a.Key < b.Key
	})
}
