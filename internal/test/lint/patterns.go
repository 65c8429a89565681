package lint

import (
	"bytes"
	"go/ast"
	"path"
	"regexp"
	"strings"
)

// machineSpecific matches paths and registry hosts that belong to one environment, not to the repository.
var machineSpecific = regexp.MustCompile(`(^|[^A-Za-z0-9_.-])/wor` + `k/|/ro` + `ot/|` +
	`\b(pro` + `xy\.golang\.org|su` + `m\.golang\.org|goproxy\.[a-z]+|registry-1\.doc` + `ker\.io|registry\.npm` + `js\.org|py` + `pi\.org)\b`)

// machineSpecificRefs finds machine-specific paths and registry hosts.
func machineSpecificRefs(t *tree) []finding {
	return grep(t, machineSpecific, "a path or host of one machine: take it from the environment or leave it out", func(f *file) bool {
		return path.Base(f.path) != "go.sum"
	})
}

func grep(t *tree, pattern *regexp.Regexp, instead string, where func(*file) bool) (found []finding) {
	for _, f := range t.files {
		if !where(f) || bytes.IndexByte(f.text, 0) >= 0 {
			continue
		}
		for n, line := range strings.Split(string(f.text), "\n") {
			if hit := pattern.FindString(line); hit != "" {
				found = append(found, finding{f.path, n + 1, "\"" + strings.TrimSpace(hit) + "\": " + instead})
			}
		}
	}
	return found
}

// sleeps finds tests that sleep instead of waiting for an event.
func sleeps(t *tree) (found []finding) {
	for _, f := range t.files {
		if f.ast == nil || !f.isTest() || f.in("chaos") || f.in("e2e") {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if selectedName(n, "time") == "Sleep" {
				found = append(found, t.at(n.Pos(), "a sleep in a test: wait for a condition or a channel, or drive the clock (testing/synctest)"))
			}
			return true
		})
	}
	return found
}
