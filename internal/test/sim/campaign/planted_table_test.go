package campaign

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/planted"
	"github.com/distributedstorage/ds/internal/test/require"
)

// caughtRow is a planted bug's row in tables.md: the violated promise, and the seeds needed to catch it.
type caughtRow struct {
	promise string
	seeds   uint64
}

// readTable reads the table of planted bugs, keyed by description.
func readTable(t *testing.T) map[string]caughtRow {
	t.Helper()
	b, err := os.ReadFile(tablesFile)
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(b), "<!-- planted bugs -->\n")
	table, _, _ := strings.Cut(rest, "<!-- end of planted bugs -->")
	rows := map[string]caughtRow{}
	for line := range strings.Lines(table) {
		cells := strings.Split(strings.Trim(line, "|\n"), "|")
		if len(cells) != 4 {
			continue
		}
		seeds, _ := strconv.ParseUint(strings.TrimSpace(cells[3]), 10, 64)
		rows[strings.TrimSpace(cells[0])] = caughtRow{strings.TrimSpace(cells[2]), seeds}
	}
	return rows
}

// TestPlantedTable checks that the table lists every bug as caught, and that every run-time assertion
// catches at least one.
func TestPlantedTable(t *testing.T) {
	rows := readTable(t)
	broke := map[string]bool{}
	for _, info := range planted.Bugs {
		row := rows[info.Text]
		switch {
		case row.promise == "" || row.seeds == 0:
			t.Errorf("%s: the table does not say that it was caught: run make planted", info.Bug)
		case info.Assertion != 0 && row.promise != fmt.Sprintf("ASSERTED %d", info.Assertion):
			t.Errorf("%s was caught as %s, assertion %d is meant for it", info.Bug, row.promise, info.Assertion)
		}
		broke[row.promise] = true
	}
	if len(rows) != len(planted.Bugs)+2 { // plus the two header lines
		t.Errorf("the table has %d lines, there are %d bugs", len(rows), len(planted.Bugs))
	}
	for n := 1; n <= planted.Assertions; n++ {
		if !broke[fmt.Sprintf("ASSERTED %d", n)] {
			t.Errorf("no planted bug is caught by assertion %d", n)
		}
	}
}
