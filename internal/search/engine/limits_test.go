package engine

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

func repeat(format string, count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// expectLimit checks that try succeeds at a limit, and fails just above it with an error that names the limit.
func expectLimit(t *testing.T, name string, limit int, try func(n int) error) {
	t.Helper()
	if err := try(limit); err != nil {
		t.Errorf("%s at the limit: %v", name, err)
	}
	if err := try(limit + 1); err == nil || !strings.Contains(err.Error(), fmt.Sprint(limit)) {
		t.Errorf("%s above the limit: %v", name, err)
	}
}

func TestDefinitionLimits(t *testing.T) {
	create := func(format string, args ...any) error {
		_, err := ParseDefinition(strings.Fields(fmt.Sprintf(format, args...)))
		return err
	}
	expectLimit(t, "fields", maxFields, func(n int) error { return create("SCHEMA %s", repeat("f%d TAG ", n)) })
	expectLimit(t, "prefixes", maxPrefixes, func(n int) error { return create("PREFIX %d %s SCHEMA f TAG", n, repeat("%d ", n)) })
	expectLimit(t, "bytes", maxDefinitionBytes, func(n int) error { return create("SCHEMA %s TAG", strings.Repeat("f", n-12)) })
	expectLimit(t, "dimension", maxDimension, func(n int) error {
		return create("SCHEMA v VECTOR FLAT 6 TYPE INT8 DISTANCE_METRIC IP DIM %d", n)
	})
}

func TestQueryLimits(t *testing.T) {
	x := sampleIndex()
	try := func(query string, options ...string) error {
		_, err := search(x, 0, append([]string{query, "DIALECT", "2"}, options...)...)
		return err
	}
	expectLimit(t, "bytes", maxQueryBytes, func(n int) error { return try(strings.Repeat("x", n)) })
	expectLimit(t, "parameters", maxQueryBytes, func(n int) error {
		return try("$p $p"+strings.Repeat(" ", 1+n%2), "PARAMS", "2", "p", strings.Repeat("x", n/2-3))
	})
	expectLimit(t, "words", maxQueryTerms, func(n int) error { return try(repeat("%d ", n)) })
	expectLimit(t, "tags", maxQueryTerms, func(n int) error { return try("@tag:{" + repeat("%d|", n-1) + "red}") })
	expectLimit(t, "groups", maxQueryDepth, func(n int) error {
		return try(strings.Repeat("(", n-1) + "cat" + strings.Repeat("|dog)", n-1))
	})
	expectLimit(t, "negations", maxQueryDepth, func(n int) error { return try(strings.Repeat("-", n-1) + "cat") })
	expectLimit(t, "wildcard", maxPatternBytes, func(n int) error { return try("w'" + strings.Repeat("?", n) + "'") })
	expectLimit(t, "fuzzy", maxPatternBytes, func(n int) error { return try("%" + strings.Repeat("x", n) + "%") })
	expectLimit(t, "RETURN", maxReturnFields, func(n int) error {
		return try("*", strings.Fields(fmt.Sprint("RETURN ", n, repeat(" $.f%d", n)))...)
	})
	expectLimit(t, "distances", maxYields, func(n int) error {
		return try(repeat("@v:[VECTOR_RANGE 1 $v]=>{$yield_distance_as: d%d} ", n), split("PARAMS 2 v f32:1,2,3")...)
	})
}

// Each level of nesting looks past the blanks for an operator of its own, and parsing can't be stopped.
func TestNestingDoesNotMultiplyTheCostOfBlanks(t *testing.T) {
	nested, gap := strings.Repeat("@title:", maxQueryDepth-1)+"cat", strings.Repeat(" ", maxQueryBytes/100)
	for _, end := range []string{"=>" + gap + "[KNN 1 @v $v]", "|" + gap + "(dog)"} {
		_, err := search(sampleIndex(), 0, append([]string{nested + end}, split("PARAMS 2 v f32:1,2,3")...)...)
		if err == nil || !strings.Contains(err.Error(), fmt.Sprint(maxQueryBytes)) {
			t.Errorf("%.2s: got %v", end, err)
		}
	}
}

// Each query has one expensive step. A search must ask often during it, and return the first error that it gets.
func TestEveryStepCanBeStopped(t *testing.T) {
	const rows = 50_000
	x := newIndex("SCHEMA id TAG n NUMERIC at GEO t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
	one := blobOf([]float32{1})
	for i := range rows {
		x.Put(fmt.Sprint(i), hashOf(1, "id", fmt.Sprint(i), "n", fmt.Sprint(i), "at", "1,1", "t", "x y", "v", one))
	}
	for _, line := range []string{
		"@id:{*z} LIMIT 0 0", "@id:{w'*z?'} LIMIT 0 0", "@n:[1] LIMIT 0 0", "`@at:[5 5 1 m]` LIMIT 0 0", "`\"y x\"` LIMIT 0 0",
		"`x y` SLOP 0 LIMIT 0 0", "x", "* SORTBY id", "`*=>[KNN 1 @v $v]` LIMIT 0 0", "`@v:[VECTOR_RANGE 1 $v]` LIMIT 0 0",
		strings.Repeat("z|", 100) + "z",
	} {
		q := must(ParseQuery(x.Definition(), split(line+" DIALECT 2 PARAMS 2 v f32:1")))
		for _, last := range []int{1, 4} {
			calls := 0
			r, err := x.Search(q, 0, func() error {
				if calls++; calls >= last {
					return ErrTimeout
				}
				return nil
			}, nil)
			if r != nil || !errors.Is(err, ErrTimeout) || calls != last {
				t.Errorf("%.30s: got %v after %d calls, want a timeout after %d", line, err, calls, last)
			}
		}
	}
}

// Each query has one step that needs much memory. A search must ask for it first, and return a refusal.
func TestEveryStepReservesItsMemory(t *testing.T) {
	const rows, limit = 10_000, 100_000
	x := newIndex("SCHEMA id TAG n NUMERIC t TEXT long TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
	one := blobOf([]float32{1})
	for i := range rows {
		x.Put(fmt.Sprint(i), hashOf(1, "id", fmt.Sprint(i), "n", fmt.Sprint(i%2), "t", fmt.Sprint("x w", i), "v", one))
	}
	x.Put("long", hashOf(1, "id", "long", "long", strings.Repeat("y z ", limit/4+1)))
	errRefused := errors.New("refused")
	try := func(line string, limit int64) error {
		q := must(ParseQuery(x.Definition(), split(line+" DIALECT 2 PARAMS 2 v f32:1")))
		_, err := x.Search(q, 0, nil, func(bytes int64) error {
			if bytes > limit {
				return errRefused
			}
			return nil
		})
		return err
	}
	for name, line := range map[string]string{
		"candidates": "* LIMIT 9000 1",
		"hits":       "* LIMIT 0 2000",
		"sort keys":  "@id:{long} SORTBY long WITHSORTKEYS",
		"neighbors":  "`*=>[KNN 9000 @v $v]` LIMIT 0 0",
		"scores":     "x",
		"expansions": "@id:{" + strings.Repeat("w'*'|", 3) + "z} LIMIT 0 0",
		"operands":   "`w1* w1* " + strings.Repeat("w1* ", 30) + "` SLOP 0 LIMIT 0 0",
		"positions":  "`y z` SLOP 0 LIMIT 0 0",
		"unions":     "`" + strings.Repeat("(@n:[0 0]|", 20) + "z" + strings.Repeat(")", 20) + "` LIMIT 0 0",
		"nodes":      repeat("a%d|", 1000) + "z LIMIT 0 0",
	} {
		if err := try(line, limit); !errors.Is(err, errRefused) {
			t.Errorf("%s: got %v", name, err)
		}
		if err := try(line, 20*limit); err != nil {
			t.Errorf("%s with more memory: %v", name, err)
		}
	}
	for _, line := range []string{"@id:{1|2} LIMIT 0 1000000", "`@id:{1|2}=>[KNN 1000000 @v $v]`", "* SORTBY n"} {
		if err := try(line, 0); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestRenderingCanBeStopped(t *testing.T) {
	const depth = 100
	deep := jsonOf(1, strings.Repeat(`{"a":`, depth)+"1"+strings.Repeat("}", depth))
	wide := hashOf(1, strings.Fields(repeat("f%d v ", 30_000))...)
	for _, c := range []struct {
		definition, query string
		document          *command.Document
	}{
		{"ON JSON SCHEMA $.t TAG", "* RETURN 1 $..*..*..*..absent", deep},
		{"SCHEMA t TAG", "* RETURN 3 a b c", wide},
		{"SCHEMA t TAG", "*", wide},
	} {
		x := newIndex(c.definition)
		x.Put("k", c.document)
		calls := 0
		renderer := must(search(x, 0, split(c.query)...)).NewRenderer(false, math.MaxInt, func() error {
			if calls++; calls >= 2 {
				return ErrTimeout
			}
			return nil
		})
		_, err := renderer.Render(0, c.document)
		if !errors.Is(err, ErrTimeout) || renderer.work > int64(2*len(c.document.Content)+3*pollInterval) {
			t.Errorf("%s: got %v after scanning %d bytes", c.query, err, renderer.work)
		}
	}
}

func TestReplyIsBounded(t *testing.T) {
	x := newIndex("SCHEMA t TAG")
	d := hashOf(1, "t", "x", "large", strings.Repeat("x", 1000))
	x.Put("k", d)
	r := must(search(x, 0, "*"))
	for _, resp3 := range []bool{false, true} {
		size := len(must(appendReply(r, nil, resp3, []*command.Document{d}, math.MaxInt)))
		must(appendReply(r, []byte("before"), resp3, []*command.Document{d}, size))
		for _, limit := range []int{100, size - 1} {
			b, err := appendReply(r, []byte("before"), resp3, []*command.Document{d}, limit)
			if string(b) != "before" || !errors.Is(err, ErrReplyTooLarge) {
				t.Errorf("a reply of %d bytes with a limit of %d: %v", size, limit, err)
			}
		}
	}
}

func TestFieldsDoNotMultiplyTheCostOfALargeDocument(t *testing.T) {
	d := hashOf(1, "large", strings.Repeat("x", 1<<20))
	x := newIndex("SCHEMA " + repeat("large AS f%d TAG ", maxFields))
	x.Put("k", d)
	if s := x.Stats(); !strings.Contains(s.LastFailure, fmt.Sprint(testRowBytes)) || s.Memory > 1<<20 {
		t.Errorf("got %+v", s)
	}

	const hits = maxReturnWork / maxReturnFields >> 20
	x = newIndex("SCHEMA t TAG")
	for i := range hits {
		x.Put(fmt.Sprint(i), d)
	}
	r := must(search(x, 0, split(fmt.Sprint("* LIMIT 0 100 RETURN ", maxReturnFields, repeat(" f%d", maxReturnFields)))...))
	_, err := appendReply(r, nil, false, slices.Repeat([]*command.Document{d}, hits), math.MaxInt)
	if !errors.Is(err, ErrReplyTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestPathsCountTowardsTheWorkOfAReply(t *testing.T) {
	const depth, workLeft = 30, 100_000
	d := jsonOf(1, strings.Repeat(`{"a":`, depth)+"1"+strings.Repeat("}", depth))
	x := newIndex("ON JSON SCHEMA $.t TAG")
	x.Put("k", d)
	for path, want := range map[string]error{"$.a": nil, "$..*..*..*..absent": ErrReplyTooLarge} {
		renderer := must(search(x, 0, "*", "RETURN", "1", path)).NewRenderer(false, math.MaxInt, nil)
		renderer.work = maxReturnWork - workLeft
		if _, err := renderer.Render(0, d); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", path, err, want)
		}
	}
}

func TestResultOutlivesItsRows(t *testing.T) {
	x := sampleIndex()
	args := split("`*=>[KNN 2 @v $v AS d]` PARAMS 2 v f32:1,2,3 RETURN 1 d SORTBY title WITHSORTKEYS")
	r := must(search(x, 0, args...))
	want := must(r.AppendReply(nil, false, nil, math.MaxInt))
	for _, key := range []string{"a", "b"} {
		x.Remove(key)
		x.Put("other "+key, jsonOf(9, `{"title":"other","v":[9,9,9]}`))
	}
	if got := must(r.AppendReply(nil, false, nil, math.MaxInt)); len(r.Hits) != 2 || string(got) != string(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The race detector finds a reader that writes to the index or to the query.
//
//test:race
func TestReadersShareAnIndex(t *testing.T) {
	x := articles.build(600)
	q := must(ParseQuery(x.Definition(), split("`(word0|word1*) -\"word2 word3\" @labels:{news}` WITHSCORES")))
	want := must(x.Search(q, 1200, nil, nil))
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			save(x)
			x.AppendInfo(nil, "x", false, 1200)
			if got := must(x.Search(q, 1200, nil, nil)); got.Total == 0 || !reflect.DeepEqual(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
	readers.Wait()
}

func TestLongTextsAreSortedByAllTheirBytes(t *testing.T) {
	x := newIndex("SCHEMA t TEXT")
	common := strings.Repeat("word ", 1000)
	x.Put("second", hashOf(1, "t", common+"b"))
	x.Put("first", hashOf(2, "t", common+"a"))
	if r := must(search(x, 0, "*", "SORTBY", "t")); r.Hits[0].Key != "first" {
		t.Errorf("got %v", r.Hits)
	}
}

func TestDefinitionsKeyIsNeverCovered(t *testing.T) {
	all, some := newIndex("SCHEMA t TAG").Definition(), newIndex("PREFIX 2 a: b: SCHEMA t TAG").Definition()
	if !all.Covers("") || all.Covers(command.IndexesKey) || !some.Covers("b:1") || some.Covers("b") {
		t.Error("a key is covered wrongly")
	}
}
