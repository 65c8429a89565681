package campaign

import (
	"flag"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the tables in tables.md")

// TestCampaign runs a short campaign; make sim runs a long one. The seeds are above those that the other tiers run.
func TestCampaign(t *testing.T) {
	seeds := require.Seeds(t, uint64(150))
	totals := Options{First: 1_000_001, Seeds: seeds, Workers: runtime.GOMAXPROCS(0), Stop: 3}.Run()
	for _, f := range totals.Failures {
		t.Error(Report(f))
	}
}

// TestNoFalseAlarms replays seeds in which the store behaves correctly, but in a way that a checker could misjudge.
func TestNoFalseAlarms(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a query starts a background transaction in an idle core":       960019752,
		"a dump deletes an expired key, and then the clock is set back": 950012360,
	} {
		if failure := Run(Draw(seed), nil, false).Failure; failure != nil {
			t.Errorf("%s: %v", name, failure)
		}
	}
}

// TestSameSeedSameTrace checks determinism, without which failures cannot be reproduced.
func TestSameSeedSameTrace(t *testing.T) {
	fullSize := Options{First: 1, Seeds: 1, CollectionsOnly: true, FullSizesOnly: true}.listSeeds()
	for _, seed := range append(Options{First: 1, Seeds: require.Seeds(t, uint64(10))}.listSeeds(), fullSize...) {
		a, b := Run(Draw(seed), nil, true), Run(Draw(seed), nil, true)
		if a.Hash != b.Hash || a.Trace == "" {
			t.Errorf("seed %d: traces %x and %x", seed, a.Hash, b.Hash)
		}
	}
}

func TestParseSteps(t *testing.T) {
	skip := []bool{true, false, false, true, false, true}
	if text := formatSteps(skip); text != "1-2,4" {
		t.Error(text)
	}
	if got, err := ParseSteps("1-2,4", 6); err != nil || !slices.Equal(got, skip) {
		t.Error(got, err)
	}
	if _, err := ParseSteps("3-9", 6); err == nil {
		t.Error("ParseSteps accepted a step that is out of range")
	}
}

// TestFaultTable checks that every fault class has a fault, and that tables.md is up to date. To update it:
//
//	go test ./internal/test/sim/campaign -run TestFaultTable -rewrite
func TestFaultTable(t *testing.T) {
	lines, missing := FaultTable()
	for _, m := range missing {
		t.Errorf("nothing injects: %s", m)
	}
	checkTable(t, "faults", lines)
}

const tablesFile = "tables.md"

// checkTable compares lines with the named table in tables.md, or replaces the table with -rewrite.
func checkTable(t *testing.T, name string, lines []string) {
	t.Helper()
	b, err := os.ReadFile(tablesFile)
	require.NoError(t, err)
	begin, end := "<!-- "+name+" -->\n", "<!-- end of "+name+" -->"
	before, rest, ok1 := strings.Cut(string(b), begin)
	table, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		t.Fatalf("%s has no table %s", tablesFile, name)
	}
	want := strings.Join(lines, "\n") + "\n"
	if *rewrite {
		require.NoError(t, os.WriteFile(tablesFile, []byte(before+begin+want+end+after), 0o600))
		return
	}
	if table != want {
		t.Errorf("the table %s of %s is out of date: run with -rewrite", name, tablesFile)
	}
}

func TestParseNumbers(t *testing.T) {
	if text := formatNumbers(0b1101); text != "0,2,3" {
		t.Error(text)
	}
	if set, err := ParseNumbers("0,2,3"); err != nil || set != 0b1101 {
		t.Error(set, err)
	}
	if _, err := ParseNumbers("64"); err == nil {
		t.Error("ParseNumbers accepted a number above 63")
	}
}
