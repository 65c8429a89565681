package difftest

import (
	_ "embed"
	"fmt"
	"math/rand"
	"strings"
	"testing"
)

var (
	//go:embed lua_grammar.txt
	luaGrammar string
	//go:embed lua_prelude.lua
	luaPrelude string
)

// grammar maps the name of each rule to its alternatives. lua_grammar.txt describes the notation.
type grammar map[string][]string

func parseGrammar(text string) grammar {
	g, name := grammar{}, ""
	for line := range strings.Lines(text) {
		switch line[0] {
		case '#', '\n':
			continue
		case ' ':
		default:
			name, line, _ = strings.Cut(line, ":")
		}
		for alternative := range strings.SplitSeq(line, "|") {
			g[name] = append(g[name], strings.ReplaceAll(strings.TrimSpace(alternative), "¶", "\n"))
		}
	}
	return g
}

// expand appends a random text that a rule produces.
func (g grammar) expand(b *strings.Builder, rng *rand.Rand, rule string, depth int) {
	const maxDepth = 6
	text := g[rule][rng.Intn(len(g[rule]))]
	if first := g[rule][0]; depth > maxDepth && strings.Contains(text, "«") {
		text = first
	}
	for {
		before, after, found := strings.Cut(text, "«")
		if b.WriteString(before); !found {
			return
		}
		rule, text, _ = strings.Cut(after, "»")
		times := 1
		for ; strings.HasSuffix(rule, "*"); rule = rule[:len(rule)-1] {
			times = rng.Intn(5 * max(1, times))
		}
		for range times {
			g.expand(b, rng, rule, depth+1)
		}
	}
}

// RunLua runs generated Lua programs on the store at addr and on a real redis-server. The test fails if their
// results or errors differ.
func RunLua(t *testing.T, addr string, programs int) {
	const maxReports = 20
	g, ours, theirs := parseGrammar(luaGrammar), dial(t, addr), dial(t, StartRedis(t))
	rng, reports := rand.New(rand.NewSource(1)), 0
	for i := 0; i < programs && reports < maxReports; i++ {
		var b strings.Builder
		words := []string{"EVAL", luaPrelude, "0", ""}
		if i%10 == 0 {
			g.expand(&b, rng, "script", 0)
			words[1] = b.String()
		} else {
			g.expand(&b, rng, "program", 0)
			words[3] = b.String()
		}
		if got, want := fmt.Sprint(ours.call(words...)), fmt.Sprint(theirs.call(words...)); got != want {
			t.Errorf("program %d: %s\n got %q\nwant %q", i, b.String(), got, want)
			reports++
		}
	}
}
