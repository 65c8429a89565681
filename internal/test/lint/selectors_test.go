package lint

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestStaleTestSelectors(t *testing.T) {
	for _, c := range []struct{ path, text, want string }{
		{"Makefile", "go test -run 'TestOne$$' ./a", ""},
		{"Makefile", "go test -run '^$$' -bench . ./a", ""},
		{"Makefile", "go test -run Gone ./a", "Makefile:1: Gone matches no test"},
		{"deploy/a.sh", "go test -run One ./b", "One matches no test"},
		{"deploy/a.sh", "go test -skip 'One|Two' ./...", ""},
		{"deploy/a.sh", "p='^Test(One'\np+='|Gone)$'\ngo test -skip \"$p|Two\"", "a.sh:3: ^TestGone$ matches no test"},
		{"deploy/a.sh", `go test -run "$(tests large)"`, ""},
	} {
		tree := newTree()
		for _, f := range [][2]string{{"a/a_test.go", "package a\nfunc TestOne() {}\nfunc TestTwo() {}"}, {c.path, c.text}} {
			require.NoError(t, tree.add(f[0], []byte(f[1])))
		}
		found := staleTestSelectors(tree)
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) != 1 || !strings.Contains(found[0].String(), c.want)) {
			t.Errorf("%q: found %v, want %q", c.text, found, c.want)
		}
	}
}
