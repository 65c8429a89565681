package campaign

import (
	"fmt"
	"io"
)

// SeedsPerFault is the floor of a campaign: it must apply every kind of fault at least once per this many
// seeds. A precondition that has become too strict would otherwise remove a fault unnoticed.
const SeedsPerFault = 500

// FaultKind identifies an entry of the fault tables.
type FaultKind struct{ Target, Name string }

func (k FaultKind) String() string { return k.Target + ": " + k.Name }

// FaultAttempt is a fault that a run has drawn.
type FaultAttempt struct {
	Kind    FaultKind
	Applied bool // false: a precondition did not hold
}

// FaultCount is how often a fault was applied, and how often it was drawn but skipped.
type FaultCount struct{ Applied, Skipped uint64 }

// FaultCounts holds the counts of a campaign. A kind that was never drawn has no entry.
type FaultCounts map[FaultKind]FaultCount

// faultKinds returns every kind, in the order of the tables.
func faultKinds() (kinds []FaultKind) {
	for _, t := range faultTables {
		for _, m := range *t.list {
			kinds = append(kinds, FaultKind{t.target, m.name})
		}
	}
	return kinds
}

func (f FaultCounts) add(attempts []FaultAttempt) {
	for _, a := range attempts {
		c := f[a.Kind]
		if a.Applied {
			c.Applied++
		} else {
			c.Skipped++
		}
		f[a.Kind] = c
	}
}

// Sum returns the counts of all kinds together.
func (f FaultCounts) Sum() (sum FaultCount) {
	for _, kind := range faultKinds() {
		sum.Applied += f[kind].Applied
		sum.Skipped += f[kind].Skipped
	}
	return sum
}

// RarelyApplied returns the kinds that are below the floor for a campaign of this many seeds.
func (f FaultCounts) RarelyApplied(seeds uint64) (rare []FaultKind) {
	for _, kind := range faultKinds() {
		if f[kind].Applied*SeedsPerFault < seeds {
			rare = append(rare, kind)
		}
	}
	return rare
}

func (f FaultCounts) print(w io.Writer) {
	fmt.Fprintf(w, "%10s %10s  fault\n", "applied", "skipped")
	for _, kind := range faultKinds() {
		fmt.Fprintf(w, "%10d %10d  %s\n", f[kind].Applied, f[kind].Skipped, kind)
	}
	fmt.Fprintln(w)
}
