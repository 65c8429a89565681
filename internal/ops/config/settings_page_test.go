package config

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

var write = flag.Bool("write", false, "regenerate docs/settings.md")

// generatedHead begins the generated part of the page. The text above it is edited in place.
const generatedHead = `
## Common settings

Defaults are in parentheses. The rest of this page is generated from ` + "`--help`" + ` by the tests of
` + "`internal/ops/config`, with the flag `-write`" + `.
`

// commonFlags are the router's settings that most operators need, and tuningFlags those whose defaults suit
// most stores. The page lists all others under "Deployment".
var (
	commonFlags = strings.Fields(`clients ops data secret-file routers member number-of-servers duplication
		requirepass-file sentinel maxmemory maxmemory-policy`)
	tuningFlags = regexp.MustCompile(`^(max|script|slow|scrub|sweep|sync)\b|-(budget|cache|cap)$|` +
		`^(durability|deadline|heartbeat|away-after|read)$`)
)

// TestPageOfSettings checks that docs/settings.md matches --help.
func TestPageOfSettings(t *testing.T) {
	const path = "../../../docs/settings.md"
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(string(got), "\n## Common settings\n")
	page := introduction + formatSettings()
	if *write {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(got) != page {
		t.Errorf("%s is not what the flags say: run this test with -write", path)
	}
}

// formatSettings returns the generated part of the page.
func formatSettings() string {
	router, server := flagLines(new(routerFlags)), flagLines(new(serverFlags))
	server = slices.DeleteFunc(server, func(line string) bool { return slices.Contains(router, line) })
	var common, deployment, tuning string
	for _, line := range router {
		switch name, _, _ := strings.Cut(strings.TrimPrefix(line, "- `--"), "`"); {
		case slices.Contains(commonFlags, name):
			common += line
		case tuningFlags.MatchString(name):
			tuning += line
		default:
			deployment += line
		}
	}
	return generatedHead + "\n### Router\n\n" + common +
		"\n### Server\n\nThe server also has the router's `--log` and `--log-level`.\n\n" + strings.Join(server, "") +
		"\n## Deployment\n\nThese router settings are for particular setups, and for recovery.\n\n" + deployment +
		"\n## Tuning\n\nThe defaults of these router settings suit most stores.\n\n" + tuning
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
