package engine

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/require"
)

// naiveRow has the properties of a hit or a group. All values are whole numbers, or words that begin with a letter.
type naiveRow map[string]string

// naiveAggregation draws steps, and applies each at once to all rows.
type naiveAggregation struct {
	*rand.Rand
	args           []string
	rows           []naiveRow
	total          int
	numbers, words []string // the properties
	arranged       bool     // since the last GROUPBY
	names          int
}

func (m *naiveAggregation) addArgs(format string, args ...any) {
	m.args = append(m.args, strings.Fields(fmt.Sprintf(format, args...))...)
}

func (m *naiveAggregation) pick(lists ...[]string) string {
	all := slices.Concat(lists...)
	return all[m.IntN(len(all))]
}

func (m *naiveAggregation) addName() string {
	m.names++
	return fmt.Sprint("p", m.names)
}

func (m *naiveAggregation) keepIf(condition string, holds func(naiveRow) bool) {
	m.addArgs("FILTER %s", condition)
	before := len(m.rows)
	m.rows = slices.DeleteFunc(m.rows, func(r naiveRow) bool { return !holds(r) })
	m.total -= before - len(m.rows)
}

func (m *naiveAggregation) requireProperty(name string) {
	m.keepIf("exists(@"+name+")", func(r naiveRow) bool { return r[name] != "" })
}

func (r naiveRow) number(name string) int { return must(strconv.Atoi(r[name])) }

func (m *naiveAggregation) drawFilter() {
	a, b, bound := m.pick(m.numbers), m.pick(m.numbers, m.words), m.IntN(8)
	m.keepIf(fmt.Sprintf("exists(@%s)&&@%[1]s>=%d||!exists(@%s)", a, bound, b), func(r naiveRow) bool {
		return r[a] != "" && r.number(a) >= bound || r[b] == ""
	})
}

func (m *naiveAggregation) drawApply() {
	a, name := m.pick(m.numbers), m.addName()
	if m.IntN(3) == 0 {
		name = a
	} else {
		m.numbers = append(m.numbers, name)
	}
	m.requireProperty(a)
	m.addArgs("APPLY 9-@%s*2%%5+(@%[1]s<3) AS %s", a, name)
	for _, r := range m.rows {
		n := r.number(a)
		r[name] = fmt.Sprint(9 - n*2%5 + int(command.BoolToInt(n < 3)))
	}
}

func (m *naiveAggregation) drawArrangement() {
	if m.arranged {
		return
	}
	m.arranged = true
	offset, limit := 0, 10
	sorts := m.IntN(3) > 0
	if sorts {
		m.drawSort()
	}
	if !sorts || m.IntN(2) == 0 {
		offset, limit = m.IntN(4), m.IntN(30)
		m.addArgs("LIMIT %d %d", offset, limit)
	}
	m.rows = m.rows[min(offset, len(m.rows)):min(offset+limit, len(m.rows))]
}

// drawSort sorts by the last key first. Numbers that a hash has outside the schema have one digit.
func (m *naiveAggregation) drawSort() {
	keys := []string{m.pick(m.numbers, m.words), m.pick(m.numbers, m.words)}
	directions := []string{m.pick([]string{"ASC", "DESC"}), m.pick([]string{"ASC", "DESC"})}
	m.addArgs("SORTBY 4 @%s %s @%s %s", keys[0], directions[0], keys[1], directions[1])
	if directions[1] == "DESC" {
		slices.Reverse(m.rows)
	}
	for i, key := range slices.Backward(keys) {
		slices.SortStableFunc(m.rows, func(a, b naiveRow) int {
			x, y := a[key], b[key]
			switch {
			case x == "" || y == "":
				return cmp.Compare(len(y), len(x))
			case directions[i] == "DESC":
				x, y = y, x
			}
			if slices.Contains(m.numbers, key) {
				return cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
			}
			return cmp.Compare(x, y)
		})
	}
}

func (m *naiveAggregation) drawGrouping() {
	key, input := m.pick(m.numbers, m.words), m.pick(m.numbers)
	m.requireProperty(key)
	m.requireProperty(input)
	var order []string
	groups := map[string][]int{}
	for _, r := range m.rows {
		if groups[r[key]] == nil {
			order = append(order, r[key])
		}
		groups[r[key]] = append(groups[r[key]], r.number(input))
	}
	m.addArgs("GROUPBY 1 @%s", key)
	m.rows, m.total, m.arranged = nil, len(order), false
	for _, value := range order {
		m.rows = append(m.rows, naiveRow{key: value})
	}
	isOther := func(name string) bool { return name != key }
	m.numbers, m.words = slices.DeleteFunc(m.numbers, isOther), slices.DeleteFunc(m.words, isOther)
	for range 1 + m.IntN(3) {
		reducer, name := m.pick(slices.Sorted(maps.Keys(naiveReducers))), m.addName()
		m.addArgs("REDUCE %s AS %s", strings.ReplaceAll(reducer, "@", "@"+input), name)
		m.numbers = append(m.numbers, name)
		for _, r := range m.rows {
			r[name] = fmt.Sprint(naiveReducers[reducer](groups[r[key]]))
		}
	}
}

var naiveReducers = map[string]func([]int) int{
	"COUNT 0":                   func(v []int) int { return len(v) },
	"COUNT_DISTINCT 1 @":        func(v []int) int { return len(slices.Compact(slices.Sorted(slices.Values(v)))) },
	"MIN 1 @":                   slices.Min[[]int],
	"MAX 1 @":                   slices.Max[[]int],
	"FIRST_VALUE 1 @":           func(v []int) int { return v[0] },
	"FIRST_VALUE 4 @ BY @ DESC": slices.Max[[]int],
	"SUM 1 @": func(v []int) (sum int) {
		for _, n := range v {
			sum += n
		}
		return sum
	},
}

// drawDocuments writes keys in any order and several times. It leaves the rows in the order of their last writes.
func (m *naiveAggregation) drawDocuments(x *Index) map[string]*command.Document {
	documents := map[string]*command.Document{}
	for seq := range uint64(m.IntN(80)) {
		key := fmt.Sprint("k", m.IntN(50))
		r, pairs, members := naiveRow{"__key": key}, []string{"any", "x"}, `"any":"x"`
		for _, name := range []string{"n", "u", "t", "w"} {
			if m.IntN(6) == 0 {
				continue
			}
			r[name] = fmt.Sprint(m.IntN(10))
			literal := r[name]
			if slices.Contains(m.words, name) {
				r[name] = m.pick([]string{"a", "A", "b", "ab"})
				literal = strconv.Quote(r[name])
			}
			pairs = append(pairs, name, r[name])
			members += fmt.Sprintf(",%q:%s", name, literal)
		}
		documents[key] = hashOf(seq+1, pairs...)
		if x.definition.json {
			documents[key] = jsonOf(seq+1, "{"+members+"}")
		}
		x.Put(key, documents[key])
		m.rows = append(slices.DeleteFunc(m.rows, func(old naiveRow) bool { return old["__key"] == key }), r)
	}
	return documents
}

func TestAggregationsEqualNaiveEvaluation(t *testing.T) {
	for seed := range require.Seeds(t, uint64(1000)) {
		m := &naiveAggregation{Rand: rand.New(rand.NewPCG(seed, 0)), numbers: []string{"n", "u"}, words: []string{"t", "w", "__key"}}
		x, loads := newIndex("SCHEMA n NUMERIC t TAG"), "5 __key n t u w"
		if seed%2 == 1 {
			x, loads = newIndex("ON JSON SCHEMA $.n AS n NUMERIC $.t AS t TAG"), "9 __key n t $.u AS u $.w AS w"
		}
		documents := m.drawDocuments(x)
		m.addArgs("-@t:{b} LOAD %s", loads)
		m.rows = slices.DeleteFunc(m.rows, func(r naiveRow) bool { return r["t"] == "b" })
		m.total = len(m.rows)
		steps := []func(){m.drawFilter, m.drawApply, m.drawArrangement, m.drawGrouping}
		for range m.IntN(6) {
			steps[m.IntN(len(steps))]()
		}
		encoded, _, err := runAggregation(x, documents, RunOptions{Margin: m.IntN(3)}, m.args)
		if err != nil {
			t.Fatalf("seed %d: %q: %v", seed, m.args, err)
		}
		reply := parseReply(t, encoded)
		var rows []naiveRow
		for _, item := range reply.Items[1:] {
			r := naiveRow{}
			for pair := range slices.Chunk(item.Items, 2) {
				r[pair[0].Text] = pair[1].Text
			}
			rows = append(rows, r)
		}
		if got, want := fmt.Sprint(reply.Items[0].N, rows), fmt.Sprint(m.total, m.rows); got != want {
			t.Fatalf("seed %d: %q\n got %s\nwant %s", seed, m.args, got, want)
		}
	}
}
