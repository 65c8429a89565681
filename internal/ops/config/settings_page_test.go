package config

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

var write = flag.Bool("write", false, "regenerate docs/settings.md")

const pageHead = `# Settings

Each setting is a flag and an environment variable: ` + "`--max-key` is `DS_MAX_KEY`" + `. Sizes are written as in
Redis, or with binary units: 1gb and 1GiB are 2^30 bytes, 1g is 10^9. Defaults are in parentheses.
A process reports all invalid or missing settings at once, and does not start. It warns about any
` + "`DS_…`" + ` variable that matches no setting.

This page is generated from ` + "`--help`" + ` by ` + "`go test ./internal/ops/config -write`" + `.
`

// TestPageOfSettings checks that docs/settings.md matches --help.
func TestPageOfSettings(t *testing.T) {
	const path = "../../../docs/settings.md"
	router, server := flagLines(new(routerFlags)), flagLines(new(serverFlags))
	server = slices.DeleteFunc(server, func(line string) bool { return slices.Contains(router, line) })
	page := pageHead + "\n## Router\n\n" + strings.Join(router, "") + "\n## Server\n\nThe server also has the router's `--log` and `--log-level`.\n\n" + strings.Join(server, "")
	if *write {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != page {
		t.Errorf("%s is not what the flags say (%v): run this test with -write", path, err)
	}
}

// flagLines returns one Markdown line per flag.
func flagLines(flags any) (lines []string) {
	core := coreDefaults()
	for _, f := range kong.Must(flags).Model.Flags {
		defaultValue := f.Default + core[f.Name]
		switch {
		case f.Name == "help":
			continue
		case defaultValue != "":
			defaultValue = " (" + defaultValue + ")"
		}
		lines = append(lines, fmt.Sprintf("- `--%s`%s: %s\n", f.Name, defaultValue, f.Help))
	}
	return lines
}
