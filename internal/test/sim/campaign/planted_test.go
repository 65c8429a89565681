package campaign

import (
	"flag"
	"fmt"
	"runtime"
	"testing"

	"github.com/distributedstorage/ds/internal/test/planted"
)

// plantedSeeds is within how many seeds each planted bug must be caught.
const plantedSeeds = 2000

var (
	only  = flag.String("bug", "", "plant only this bug")
	limit = flag.Uint64("limit", plantedSeeds, "within how many seeds it must be caught")
)

// TestPlanted demands that the campaign catches every planted bug, and the assertion that is meant
// for it breaks. make planted writes the table in tables.md anew; with -short only those are
// tried that the table says are caught at once.
func TestPlanted(t *testing.T) {
	needBugs(t)
	defer planted.Plant("")
	rows := readTable(t)
	for _, about := range planted.List {
		if *only != "" && *only != string(about.Bug) || testing.Short() && !rows[about.Text].soon() {
			continue
		}
		rows[about.Text] = caught(t, about)
	}
	if *only == "" && !testing.Short() {
		checkTable(t, "planted bugs", formatTable(rows))
	}
}

// needBugs skips a test in builds that have no bugs.
func needBugs(t *testing.T) {
	if !planted.Enabled {
		t.Skip("no bugs are planted in this build: make planted")
	}
}

func plant(t *testing.T, b planted.Bug) {
	t.Helper()
	if err := planted.Plant(b); err != nil {
		t.Fatal(err)
	}
}

// caught runs the campaign against a bug until it was caught as it is meant to be.
func caught(t *testing.T, about planted.About) caughtRow {
	promise := ""
	if about.Assertion != 0 {
		promise = fmt.Sprintf("ASSERTED %d", about.Assertion)
	}
	for from, left := uint64(1), *limit; left > 0; {
		plant(t, about.Bug)
		first := Options{First: from, Seeds: left, Workers: runtime.GOMAXPROCS(0), Stop: 1, Promise: promise}.Run().First(promise)
		plant(t, "")
		if first == nil {
			break
		}
		if Run(Draw(first.Seed), nil, false).Failure == nil {
			t.Logf("%s: seed %d: %.200v", about.Bug, first.Seed, first.Failure)
			return caughtRow{first.Failure.Promise, first.Seed}
		}
		t.Logf("seed %d fails without %s too", first.Seed, about.Bug)
		left -= first.Seed + 1 - from
		from = first.Seed + 1
	}
	t.Errorf("%s (%s) was not caught in %d seeds as it is meant to be: %q", about.Bug, about.Text, *limit, promise)
	return caughtRow{}
}

// soonSeeds is within how many seeds a bug is caught that is tried on every change.
const soonSeeds = 20

func (c caughtRow) soon() bool { return c.seeds > 0 && c.seeds <= soonSeeds }

// formatTable makes the table's lines.
func formatTable(rows map[string]caughtRow) []string {
	lines := []string{"| bug | breaks | caught as | seeds |", "|---|---|---|---|"}
	for _, about := range planted.List {
		row := rows[about.Text]
		lines = append(lines, fmt.Sprintf("| %s | %s: %s | %s | %d |", about.Text, about.Rule.Section, about.Rule.Text, row.promise, row.seeds))
	}
	return lines
}
