package campaign

import (
	"fmt"
	"io"
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// Failure reports and campaign summaries.

const (
	// shrinkRuns bounds the number of runs spent on shrinking.
	shrinkRuns = 600
	// tailLines is the number of trace lines that a report shows.
	tailLines = 60
)

// Report describes a failed seed: its parameters, the violation, the smallest plan that still fails, the
// end of the affected key's trace, and a command to reproduce it.
func Report(f FailedSeed) string {
	p := Draw(f.Seed)
	skip := make([]bool, len(p.List))
	if !f.Failure.Inconclusive { // otherwise each run would exhaust the checker's budget
		skip = shrink(p, f.Failure.Promise, shrinkRuns)
	}
	out := Run(p, skip, true)
	if out.Failure == nil { // the failure is not deterministic
		return fmt.Sprintf("seed %d failed with %v, but the failure is not reproducible\n%v", f.Seed, f.Failure, p.Params)
	}
	left := 0
	for _, s := range skip {
		if !s {
			left++
		}
	}
	all := strings.Split(out.Trace, "\n")
	lines := tailForKey(all, out.Failure.Key, tailLines)
	return fmt.Sprintf("seed %d: %v\n%v\n%d of %d steps, %d of %d clients, %d of %d keys are left after shrinking:\n%s\nend of the trace:\n%s\n"+
		"to replay with the full trace: %s",
		f.Seed, out.Failure, p.Params, left, len(skip), p.Clients-bits.OnesCount64(p.Excluded.Clients), p.Clients,
		len(p.Keys)-bits.OnesCount64(p.Excluded.Keys), len(p.Keys), summarizeSteps(all), strings.Join(lines, "\n"), replayCommand(p, skip))
}

// replayCommand returns the command line that runs a shrunk plan.
func replayCommand(p *Plan, skip []bool) string {
	s := fmt.Sprintf("go run ./internal/test/sim/run -seed %d -steps %s", p.Seed, formatSteps(skip))
	if p.Excluded.Clients != 0 {
		s += " -without-clients " + formatNumbers(p.Excluded.Clients)
	}
	if p.Excluded.Keys != 0 {
		s += " -without-keys " + formatNumbers(p.Excluded.Keys)
	}
	return s
}

// summarizeSteps lists the last steps in a trace, each with its fault.
func summarizeSteps(lines []string) string {
	var steps []string
	for _, l := range lines {
		if name, ok := strings.CutPrefix(l, "# step "); ok {
			steps = append(steps, "  "+name)
		} else if fault, ok := strings.CutPrefix(l, "# fault: "); ok && len(steps) > 0 {
			steps[len(steps)-1] += ": " + fault
		} else if l == "# "+skippedNote && len(steps) > 0 {
			steps[len(steps)-1] += " (skipped)"
		}
	}
	return strings.Join(steps[max(0, len(steps)-tailLines):], "\n")
}

// tailForKey returns the last lines of a trace that concern the key or the run as a whole.
func tailForKey(lines []string, key string, limit int) []string {
	var kept []string
	for _, l := range lines {
		if key == "" || strings.Contains(l, key) || strings.HasPrefix(l, "*") || strings.HasPrefix(l, "#") {
			kept = append(kept, l)
		}
	}
	return kept[max(0, len(kept)-limit):]
}

// PrintTotals prints a campaign's counts of faults, rare states and replies, its shares and its excuses.
func PrintTotals(w io.Writer, t *Totals) {
	t.Faults.print(w)
	for s, n := range t.Seen {
		fmt.Fprintf(w, "%10d  %s\n", n, StateNames[s])
	}
	for _, k := range slices.Sorted(maps.Keys(t.Replies)) {
		fmt.Fprintf(w, "%10d  calls: %s\n", t.Replies[k], k)
	}
	fmt.Fprintf(w, "\n%10s %6s %10s\n", "share", "floor", "of")
	for s, n := range t.tallies {
		fmt.Fprintf(w, "%8.1f %% %4.0f %% %10d  %s\n", n.percent(), floors[s].percent, n.whole, floors[s].name)
	}
	fmt.Fprintf(w, "\n%10s %8s %8s\n", "excused", "ceiling", "runs")
	for kind := range excuseKinds {
		x := &excuseTable[kind]
		fmt.Fprintf(w, "%8.1f %% %6.1f %% %8d  %s\n", t.percentExcused(kind), x.ceiling, t.excusedRuns[kind], x.name)
	}
}
