package campaign

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/planted"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestReport checks that a report has everything needed to understand and reproduce a failure, and that
// shrinking also removes clients and keys.
func TestReport(t *testing.T) {
	requireBugs(t)
	defer planted.Plant("")
	for _, bug := range []planted.Bug{"MarkClearedEarly", "RecordNotKept"} {
		plant(t, bug)
		failed := Options{First: 1, Seeds: 200, Workers: 1, Stop: 1}.Run().Failures
		if len(failed) == 0 {
			t.Fatalf("%s was not caught", bug)
		}
		text := Report(failed[0])
		for _, part := range []string{
			"seed ", failed[0].Failure.Promise, "deadline ", "durability ", "steps, ", " clients, ", " keys are left", "left after shrinking:\n  ",
			"to replay with the full trace: go run ./internal/test/sim/run -seed ", " -steps ",
		} {
			if !strings.Contains(text, part) {
				t.Errorf("%s: the report lacks %q:\n%s", bug, part, text)
			}
		}
		checkReplay(t, text, failed[0])
	}
}

// checkReplay checks that the report's command line reproduces the failure.
func checkReplay(t *testing.T, text string, f FailedSeed) {
	t.Helper()
	words := strings.Fields(text[strings.LastIndex(text, "go run "):])
	p := Draw(f.Seed)
	var skip []bool
	var err error
	for i, w := range words[:len(words)-1] {
		switch value := words[i+1]; w {
		case "-steps":
			skip, err = ParseSteps(value, len(p.List))
		case "-without-clients":
			p.Excluded.Clients, err = ParseNumbers(value)
		case "-without-keys":
			p.Excluded.Keys, err = ParseNumbers(value)
		}
		require.NoError(t, err)
	}
	if p.Excluded == (Exclusions{}) {
		t.Errorf("no client and no key was left out: %s", strings.Join(words, " "))
	}
	if out := Run(p, skip, false); out.Failure == nil || out.Failure.Promise != f.Failure.Promise {
		t.Errorf("%s: got %v, want %v", strings.Join(words, " "), out.Failure, f.Failure)
	}
}
