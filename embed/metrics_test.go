package embed_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/embed"
)

var write = flag.Bool("write", false, "renew docs/metrics.md")

const pageHead = `# Metrics

They are on ` + "`/metrics`" + ` of the ops ports, beside Go's own (` + "`go_`, `process_`" + `). What ends in
` + "`_total`" + ` is a counter that starts at 0 with the program. What ` + "`INFO`" + ` counts too starts again with
` + "`CONFIG RESETSTAT`. `_seconds`" + ` is a histogram. In braces stands the label. [These](operations.md#what-to-watch) are
worth a look.

This page is made of what the programs show, by ` + "`go test ./embed -run PageOfMetrics -write`" + `.
`

// TestPageOfMetrics checks that docs/metrics.md matches /metrics, and that the router and the servers share
// no metric name.
func TestPageOfMetrics(t *testing.T) {
	_, r, s := startSingleServerStore(t, embed.RouterConfig{})
	router, server := metricDocLines(t, r.OpsAddr()), metricDocLines(t, s.OpsAddr())
	for name := range router {
		if server[name] != "" {
			t.Errorf("%s is a metric of the router and of servers", name)
		}
	}
	const path = "../docs/metrics.md"
	page := pageHead + "\n## Router\n\n" + sorted(router) + "\n## Server\n\n" + sorted(server)
	if *write {
		check(t, os.WriteFile(path, []byte(page), 0o644))
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != page {
		t.Errorf("%s does not match /metrics (%v): run this test with -write", path, err)
	}
}

// metricDocLines returns each metric's line for docs/metrics.md, keyed by name.
func metricDocLines(t *testing.T, address string) map[string]string {
	_, shown := get(t, address, "/metrics")
	lines := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^# HELP (ds_\w+) (.+)\n# TYPE .*\n\w+(?:\{(\w+)=)?`).FindAllStringSubmatch(shown, -1) {
		name, help, label := m[1], m[2], m[3]
		if label != "" && label != "le" {
			label = "{" + label + "}"
		} else {
			label = ""
		}
		lines[name] = fmt.Sprintf("- `%s%s`: %s\n", name, label, help)
	}
	if len(lines) == 0 {
		t.Errorf("%s shows nothing:\n%s", address, shown)
	}
	return lines
}

func sorted(lines map[string]string) string {
	return strings.Join(slices.Sorted(maps.Values(lines)), "")
}
