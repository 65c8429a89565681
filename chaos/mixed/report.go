package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"text/tabwriter"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// tally counts the faults and events of a run.
type tally struct {
	mu      sync.Mutex
	applied map[kind]int
	skipped map[kind]map[string]int // by reason
	notes   map[string]int
}

func newTally() *tally {
	return &tally{applied: map[kind]int{}, skipped: map[kind]map[string]int{}, notes: map[string]int{}}
}

// countFault counts a fault as applied, or as skipped for the given reason.
func (t *tally) countFault(k kind, skipped error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if skipped == nil {
		t.applied[k]++
		return
	}
	if t.skipped[k] == nil {
		t.skipped[k] = map[string]int{}
	}
	t.skipped[k][skipped.Error()]++
}

func (t *tally) wasApplied(k kind) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.applied[k] > 0
}

func (t *tally) countEvent(event string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notes[event]++
}

// printSummary reports on a run that has ended.
func (r *run) printSummary() {
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "\nFAULT\tAPPLIED\tSKIPPED\t")
	for _, k := range allKinds {
		skipped, reasons := 0, ""
		for _, reason := range slices.Sorted(maps.Keys(r.tally.skipped[k])) {
			skipped += r.tally.skipped[k][reason]
			reasons += fmt.Sprintf("%s (%d) ", reason, r.tally.skipped[k][reason])
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%s\n", k, r.tally.applied[k], skipped, reasons)
	}
	fmt.Fprintln(table, "\nPROBE\tPASSED\tFAILED")
	for _, name := range probeNames {
		fmt.Fprintf(table, "%s\t%d\t%d\n", name, r.watch.probeResults[name][1], r.watch.probeResults[name][0])
	}
	j := r.watch.checker
	fmt.Fprintf(table, "\nlongest outage with a healthy majority: PING %.1f s, GET %.1f s, MSET %.1f s\n",
		j.worstGap[pinging].Seconds(), j.worstGap[reading].Seconds(), j.worstGap[writing].Seconds())
	for _, event := range slices.Sorted(maps.Keys(r.tally.notes)) {
		fmt.Fprintf(table, "%s: %d\n", event, r.tally.notes[event])
	}
}

// saveEvidence writes each process's status and goroutine dump to the report directory.
func (r *run) saveEvidence() {
	var all sync.WaitGroup
	defer all.Wait()
	for _, n := range r.nodes {
		all.Go(func() {
			var text []byte
			for _, route := range []string{"/debug/pprof/goroutine?debug=2", "/healthz", "/readyz", "/serving", "/leads", "/metrics"} {
				status, body := testbed.Fetch(context.Background(), n.Flag("--ops"), route)
				text = fmt.Appendf(text, "==== %s: %d\n%s\n", route, status, body)
			}
			if err := os.WriteFile(filepath.Join(r.Report, n.Name+".state"), text, 0o644); err != nil {
				r.logf("%v", err)
			}
		})
	}
}
