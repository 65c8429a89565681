package resp

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var write = flag.Bool("write", false, "renew docs/commands.md")

const pageHead = `# Commands

The commands that the store knows. ` + "`COMMAND DOCS`" + ` and
[Redis' documentation](https://redis.io/docs/latest/commands/) tell their arguments. Where nothing is said,
the answer is that of Redis 7, errors included. Values are strings: commands of other types, such as LPUSH and
HSET, are unknown, and the error says why. So are DUMP, RESTORE, SORT, SWAPDB, MIGRATE and DEBUG, and those for
functions, modules and replicas. CLUSTER is answered as by a Redis without a cluster.

This page is made of the table in the code, by ` + "`go test ./internal/frontend/resp -write`" + `.
`

// The page says what the table says.
func TestPageOfCommands(t *testing.T) {
	const path = "../../../docs/commands.md"
	page := pageOfCommands()
	if *write {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != page {
		t.Errorf("%s is not what the table says (%v): run this test with -write", path, err)
	}
}

func pageOfCommands() string {
	type lists struct{ same, other []string } // as in Redis, or not
	groups := map[string]*lists{}
	list := names(func(c *commandSpec) bool {
		return c.run != nil && c.Group != "" && !strings.HasPrefix(c.name, "cluster|") && !strings.HasSuffix(c.name, "|help")
	})
	slices.Sort(list)
	for _, name := range list {
		c, group := commands[name], commands[name].Group
		word, about := strings.ToUpper(strings.ReplaceAll(name, "|", " ")), c.differs
		if strings.HasPrefix(name, "ds|") { // Redis' documentation does not have it
			group, word, about = "the store's own", strings.TrimSpace(word+" "+c.Syntax()), c.Summary
		}
		if groups[group] == nil {
			groups[group] = &lists{}
		}
		if g := groups[group]; about == "" {
			g.same = append(g.same, "`"+word+"`")
		} else {
			g.other = append(g.other, "- `"+word+"`: "+about+"\n")
		}
	}
	page := pageHead
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		page += "\n## " + strings.ToUpper(name[:1]) + name[1:] + "\n"
		if g := groups[name]; len(g.same) > 0 {
			page += "\n" + wrapped(g.same) + "\n"
		}
		if g := groups[name]; len(g.other) > 0 {
			page += "\n" + strings.Join(g.other, "")
		}
	}
	return page
}

// wrapped is a list with commas, in lines of at most 100 columns.
func wrapped(list []string) string {
	text, column := list[0], len(list[0])
	for _, word := range list[1:] {
		text += ","
		if column += 2 + len(word); column >= 100 {
			text, column = text+"\n"+word, len(word)
		} else {
			text += " " + word
		}
	}
	return text
}

// Each command has a description, or COMMAND would tell nothing of it.
func TestDescriptions(t *testing.T) {
	for name, c := range commands {
		if c.Arity == 0 || c.Summary == "" || c.Group == "" {
			t.Errorf("%s is not described: run go test ./internal/frontend/respserver -run Descriptions -write, or describe it in internal/command/extensions.go", name)
		}
		if c.differs != "" && !strings.HasSuffix(c.differs, ".") {
			t.Errorf("%s: what differs is not a sentence: %s", name, c.differs)
		}
	}
}
