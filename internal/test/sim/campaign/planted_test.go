package campaign

import (
	"flag"
	"fmt"
	"runtime"
	"testing"

	"github.com/distributedstorage/ds/internal/test/planted"
	"github.com/distributedstorage/ds/internal/test/require"
)

// plantedSeeds is the number of seeds within which each planted bug must be caught.
const plantedSeeds = 2000

var (
	only  = flag.String("bug", "", "plant only this bug")
	limit = flag.Uint64("limit", plantedSeeds, "number of seeds within which each bug must be caught")
)

// TestPlanted checks that the campaign catches every planted bug, with the expected assertion if it has
// one. make planted regenerates the table in tables.md. With -short, it tries only the bugs that the table
// lists as caught quickly.
func TestPlanted(t *testing.T) {
	requireBugs(t)
	defer planted.Plant("")
	rows := readTable(t)
	for _, info := range planted.Bugs {
		if *only != "" && *only != string(info.Bug) || testing.Short() && !rows[info.Text].isQuick() {
			continue
		}
		rows[info.Text] = catchBug(t, info)
	}
	if *only == "" && !testing.Short() {
		checkTable(t, "planted bugs", formatTable(rows))
	}
}

// requireBugs skips a test in builds without planted bugs.
func requireBugs(t *testing.T) {
	if !planted.Enabled {
		t.Skip("no bugs are planted in this build: make planted")
	}
}

func plant(t *testing.T, b planted.Bug) {
	t.Helper()
	require.NoError(t, planted.Plant(b))
}

// catchBug runs the campaign with a planted bug until it is caught in the expected way.
func catchBug(t *testing.T, info planted.Info) caughtRow {
	promise := ""
	if info.Assertion != 0 {
		promise = fmt.Sprintf("ASSERTED %d", info.Assertion)
	}
	for from, left := uint64(1), *limit; left > 0; {
		plant(t, info.Bug)
		o := Options{First: from, Seeds: left, Workers: runtime.GOMAXPROCS(0), Stop: 1, Promise: promise}
		if info.Rule.Section == planted.Collections || info.Rule.Section == planted.Scripts {
			o.CollectionsOnly, o.Seeds = true, left*2/5 // their share of the seeds
		}
		if info.Rule.Section == planted.Standby {
			o.StandbyOnly, o.Seeds = true, left/7 // their share
		}
		if info.Rule.Section == planted.Search {
			o.IndexOnly, o.Seeds = true, left/6 // their share
		}
		first := o.Run().First(promise)
		plant(t, "")
		if first == nil {
			break
		}
		if Run(Draw(first.Seed), nil, false).Failure == nil {
			t.Logf("%s: seed %d: %.200v", info.Bug, first.Seed, first.Failure)
			return caughtRow{first.Failure.Promise, first.Seed}
		}
		t.Logf("seed %d fails without %s too", first.Seed, info.Bug)
		left -= min(left, first.Seed+1-from)
		from = first.Seed + 1
	}
	t.Errorf("%s (%s) was not caught in %d seeds (expected violation: %q)", info.Bug, info.Text, *limit, promise)
	return caughtRow{}
}

// quickSeeds is the most seeds that a bug may need to be included in -short runs.
const quickSeeds = 20

func (c caughtRow) isQuick() bool { return c.seeds > 0 && c.seeds <= quickSeeds }

// formatTable returns the lines of the table of planted bugs.
func formatTable(rows map[string]caughtRow) []string {
	lines := []string{"| bug | breaks | caught as | seeds |", "|---|---|---|---|"}
	for _, info := range planted.Bugs {
		row := rows[info.Text]
		lines = append(lines, fmt.Sprintf("| %s | %s: %s | %s | %d |", info.Text, info.Rule.Section, info.Rule.Text, row.promise, row.seeds))
	}
	return lines
}
