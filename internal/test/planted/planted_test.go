package planted_test

import (
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/planted"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestPatch checks that the patch applies, and that its switches match the listed bugs exactly.
func TestPatch(t *testing.T) {
	require.SkipInQuickRun(t, "starts a shell")
	if out, err := exec.Command("./overlay.sh", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s\nThat directory is temporary. Run internal/test/planted/overlay.sh for one that stays.", err, out)
	}
	patch := require.ReadFile(t, "bugs.patch")
	switches := map[planted.Bug]bool{}
	for _, s := range regexp.MustCompile(`(?m)^\+.*`).FindAllString(string(patch), -1) {
		for _, on := range regexp.MustCompile(`planted\.On\("(\w+)"\)`).FindAllStringSubmatch(s, -1) {
			switches[planted.Bug(on[1])] = true
		}
	}
	for _, info := range slices.Concat(planted.Bugs, planted.RebalanceBugs, planted.DirectedBugs) {
		if !switches[info.Bug] {
			t.Errorf("%s has no switch: plant it (go doc ./internal/test/planted), or take it out of bugs.go", info.Bug)
		}
		delete(switches, info.Bug)
	}
	for name := range switches {
		t.Errorf("bugs.go does not list %s, which has a switch", name)
	}
}
