package json

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/keyspace"
	"github.com/distributedstorage/ds/internal/test/require"
)

// modelValue is a JSON value as a tree. It shares no code with package jsondoc.
type modelValue struct {
	scalar   string // the text, unless it is a container
	isObject bool
	name     string // if it is a member
	children []*modelValue
}

func (v *modelValue) isArray() bool { return v.scalar == "" && !v.isObject }

func (v *modelValue) String() string {
	if v.scalar != "" {
		return v.scalar
	}
	var parts []string
	for _, c := range v.children {
		if v.isObject {
			parts = append(parts, strconv.Quote(c.name)+":"+c.String())
		} else {
			parts = append(parts, c.String())
		}
	}
	if v.isObject {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, ",") + "]"
}

func (v *modelValue) clone() *modelValue {
	copied := *v
	copied.children = nil
	for _, c := range v.children {
		copied.children = append(copied.children, c.clone())
	}
	return &copied
}

func (v *modelValue) assign(from *modelValue) {
	name := v.name
	*v = *from.clone()
	v.name = name
}

func (v *modelValue) indexOf(name string) int {
	return slices.IndexFunc(v.children, func(c *modelValue) bool { return v.isObject && c.name == name })
}

func (v *modelValue) removeChild(i int) {
	last := len(v.children) - 1
	if v.isObject {
		v.children[i] = v.children[last]
		i = last
	}
	v.children = slices.Delete(v.children, i, i+1)
}

// merge is the algorithm of RFC 7396.
func (v *modelValue) merge(patch *modelValue) {
	if !patch.isObject {
		v.assign(patch)
		return
	}
	if !v.isObject {
		v.assign(&modelValue{isObject: true})
	}
	for _, change := range patch.children {
		switch i := v.indexOf(change.name); {
		case change.scalar == "null" && i >= 0:
			v.removeChild(i)
		case change.scalar == "null":
		case i >= 0:
			v.children[i].merge(change)
		default:
			added := &modelValue{name: change.name}
			added.merge(change)
			v.children = append(v.children, added)
		}
	}
}

// flatten returns v and all values within it, each before its children.
func (v *modelValue) flatten() []*modelValue {
	all := []*modelValue{v}
	for _, c := range v.children {
		all = append(all, c.flatten()...)
	}
	return all
}

type jsonGenerator struct{ *rand.Rand }

func (g jsonGenerator) drawName() string { return string(rune('a' + g.IntN(8))) }

func (g jsonGenerator) drawValue(depth int) *modelValue {
	if depth == 0 || g.IntN(4) == 0 {
		scalars := []string{"null", "true", "false", strconv.Itoa(g.IntN(100)), `"]},\"\\"`, `"` + strings.Repeat("x", g.IntN(60)) + `"`}
		return &modelValue{scalar: scalars[g.IntN(len(scalars))]}
	}
	v := &modelValue{isObject: g.IntN(3) > 0}
	for range g.IntN(7) {
		child := g.drawValue(depth - 1)
		child.name = g.drawName()
		if v.indexOf(child.name) < 0 {
			v.children = append(v.children, child)
		}
	}
	return v
}

// drawPath returns a path with one or more steps, and its matches.
func (g jsonGenerator) drawPath(root *modelValue) (path string, matches []*modelValue) {
	path, matches = "$", []*modelValue{root}
	for range 1 + g.IntN(3) {
		parents, name, index, form := matches, g.drawName(), g.IntN(3), g.IntN(4)
		if g.IntN(6) == 0 {
			path, parents = path+"..", nil
			for _, m := range matches {
				parents = append(parents, m.flatten()...)
			}
		}
		path += []string{"[*]", "['" + name + "']", fmt.Sprintf("[%d]", index), fmt.Sprintf("[%d::2,'%s']", index, name)}[form]
		matches = nil
		for _, parent := range parents {
			for i, c := range parent.children {
				named, indexed := parent.isObject && c.name == name, parent.isArray() && i >= index
				if []bool{true, named, indexed && i == index, named || indexed && (i-index)%2 == 0}[form] {
					matches = append(matches, c)
				}
			}
		}
	}
	return path, matches
}

// drawEdit returns a command without its key and path, and its effect on one match.
func (g jsonGenerator) drawEdit() (words []string, edit func(*modelValue)) {
	value, n := g.drawValue(2), g.IntN(3)
	onArrays := func(edit func(children []*modelValue) []*modelValue) func(*modelValue) {
		return func(v *modelValue) {
			if v.isArray() {
				v.children = edit(v.children)
			}
		}
	}
	switch g.IntN(10) {
	case 0:
		return []string{"json.set", value.String(), "xx"}, func(v *modelValue) { v.assign(value) }
	case 1:
		return []string{"json.arrappend", value.String(), "1"}, onArrays(func(all []*modelValue) []*modelValue {
			return append(all, value.clone(), &modelValue{scalar: "1"})
		})
	case 2:
		return []string{"json.arrinsert", "0", value.String()}, onArrays(func(all []*modelValue) []*modelValue {
			return slices.Insert(all, 0, value.clone())
		})
	case 3:
		return []string{"json.arrpop", strconv.Itoa(n)}, onArrays(func(all []*modelValue) []*modelValue {
			return slices.Delete(all, max(0, min(n, len(all)-1)), min(n+1, len(all)))
		})
	case 4:
		return []string{"json.arrtrim", strconv.Itoa(n), "3"}, onArrays(func(all []*modelValue) []*modelValue {
			return all[min(n, len(all)):min(4, len(all))]
		})
	case 5:
		return []string{"json.strappend", `"yz"`}, func(v *modelValue) {
			if strings.HasPrefix(v.scalar, `"`) {
				v.scalar = strings.TrimSuffix(v.scalar, `"`) + `yz"`
			}
		}
	case 6:
		return []string{"json.numincrby", "995"}, func(v *modelValue) {
			number, err := strconv.Atoi(v.scalar)
			if err == nil {
				v.scalar = strconv.Itoa(number + 995)
			}
		}
	case 7:
		return []string{"json.del"}, nil
	}
	return []string{"json.merge", value.String()}, func(v *modelValue) { v.merge(value) }
}

// applyEdit edits each match once, and those within others first. A nil edit deletes the matches.
func applyEdit(root *modelValue, matches []*modelValue, edit func(*modelValue)) {
	for _, v := range slices.Backward(root.flatten()) {
		if edit != nil && slices.Contains(matches, v) {
			edit(v)
		}
		for _, child := range slices.Clone(v.children) {
			if edit == nil && slices.Contains(matches, child) {
				v.removeChild(slices.Index(v.children, child))
			}
		}
	}
}

// Random edits at random paths give the same text as on a tree, whether the document is flat or in pieces that
// are often missing.
func TestJSONEditsEqualModel(t *testing.T) {
	paged, lacked, longer := 0, 0, 0
	for seed := range require.Seeds(t, uint64(60)) {
		g, cfg := jsonGenerator{rand.New(rand.NewPCG(seed, 0))}, keyspace.TinyDocuments
		cfg.PageBytes, cfg.Work = []int{32, 64, 256}[seed%3], []int{2000, 1 << 16}[seed%2]
		if seed%5 == 0 {
			cfg = keyspace.InMemory
		}
		s, root := keyspace.NewPaged(t, cfg), &modelValue{}
		s.MaxValue = 1 << 30
		for range 100 {
			if size := len(root.String()); size < 100 || size > 10_000 {
				root = g.drawValue(4)
				s.Do("json.set", "k", "$", root.String())
			}
			path, matches := g.drawPath(root)
			var texts []string
			for _, m := range matches {
				texts = append(texts, m.String())
			}
			got, _ := s.Do("json.get", "k", path)
			if want := "[" + strings.Join(texts, ",") + "]"; got != want {
				t.Fatalf("seed %d: %s of %s\n got %s\nwant %s", seed, path, root, got, want)
			}
			if len(matches) == 0 {
				continue
			}
			words, edit := g.drawEdit()
			words = slices.Insert(words, 1, "k", path)
			s.DrawLag(g.Rand, cfg)
			before := root.String()
			reply, _ := s.Do(words...)
			applyEdit(root, matches, edit)
			got, _ = s.Do("json.get", "k")
			if edit == nil && len(root.children) == 0 && root.String() != before {
				require.Equal(t, got, "nil")
				continue
			}
			if got != root.String() {
				t.Fatalf("seed %d: %q (%s) on %s\n got %s\nwant %s", seed, words, reply, before, got, root)
			}
			record := s.Records["k"]
			paged += int(command.BoolToInt(record.Tree() != 0))
		}
		lacked, longer = lacked+s.Lacked, longer+s.Longer
	}
	if require.IsFullScale(t) && (paged < 500 || lacked == 0 || longer == 0) {
		t.Errorf("%d edits left a paged document, %d runs lacked pages, and %d were long", paged, lacked, longer)
	}
}
