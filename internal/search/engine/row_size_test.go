package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

// smallRowBytes is the limit of a row in these tests. The indexer then admits documents of half that size.
const smallRowBytes = 1 << 20

func newSmallIndex(definition string) *Index {
	return New(must(ParseDefinition(split(definition))), smallRowBytes, nil)
}

// countAllocated returns the bytes that a function allocates, including its garbage.
func countAllocated(run func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestLargeRowFailsWithLittleMemory(t *testing.T) {
	distinct := hashOf(1, "t", repeat("%d,", 80_000))
	nested := strings.Repeat("[", 20) + strings.Repeat("1,", 50_000) + "1" + strings.Repeat("]", 20)
	for definition, d := range map[string]*command.Document{
		"SCHEMA t TEXT":               distinct,
		"SCHEMA t TAG":                distinct,
		"SCHEMA t TEXT NOSTEM":        hashOf(1, "t", strings.Repeat("x ", 250_000)),
		"ON JSON SCHEMA $.t TAG":      jsonOf(1, `{"t":[`+strings.Repeat(`"",`, 170_000)+`""]}`),
		"ON JSON SCHEMA $..* NUMERIC": jsonOf(1, nested),
	} {
		x := newSmallIndex(definition)
		allocated := countAllocated(func() { x.Put("k", d) })
		s := x.Stats()
		// An array that grows allocates five times its final size.
		if !strings.Contains(s.LastFailure, "--search-memory") || s.Memory > 10_000 || allocated > 4*smallRowBytes {
			t.Errorf("%s: got %+v after allocating %d bytes", definition, s, allocated)
		}
	}
}

func TestLargestRowStaysWithinTheLimit(t *testing.T) {
	for _, definition := range []string{"SCHEMA t TEXT", "SCHEMA t TEXT NOSTEM", "SCHEMA t TAG"} {
		var largest int64
		for words := 4000; ; words += words / 4 {
			x := newSmallIndex(definition)
			x.Put("k", hashOf(1, "t", repeat("w%d,", words)))
			if x.Failed("k") || largest > smallRowBytes {
				break
			}
			largest = x.Memory()
		}
		if largest < smallRowBytes/2 || largest > smallRowBytes {
			t.Errorf("%s: the largest row takes %d bytes", definition, largest)
		}
	}
}

func TestLongTextIsIndexed(t *testing.T) {
	frequent := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, 2000)
	var text strings.Builder
	for text.Len() < smallRowBytes/4 {
		fmt.Fprint(&text, "word", frequent.Uint64(), " ")
	}
	x := newSmallIndex("SCHEMA t TEXT")
	x.Put("k", hashOf(1, "t", text.String()+"end"))
	if r := must(search(x, 0, "end")); r.Total != 1 {
		t.Errorf("got %+v", x.Stats())
	}
}

func TestLongTextDoesNotMoveItsNeighbors(t *testing.T) {
	x := newSmallIndex("SCHEMA t TEXT NOINDEX")
	d := hashOf(1, "t", strings.Repeat("x", 100_000))
	for i := range pageLists {
		if allocated := countAllocated(func() { x.Put(fmt.Sprint(i), d) }); allocated > smallRowBytes {
			t.Fatalf("row %d has allocated %d bytes", i, allocated)
		}
	}
	full := x.Memory()
	for i := range pageLists {
		x.Remove(fmt.Sprint(i))
	}
	if full < pageLists*100_000 || x.Memory() > 10_000 {
		t.Errorf("the rows took %d bytes, and left %d", full, x.Memory())
	}
}

func TestVerdictDependsOnlyOnTheDocumentAndTheLimit(t *testing.T) {
	const words = 12_000
	d := hashOf(1, "t", repeat("w%d ", words))
	small := newSmallIndex("SCHEMA t TEXT")
	for i := range words { // so the document would add no term
		small.Put(fmt.Sprint(i), hashOf(1, "t", fmt.Sprint("w", i)))
	}
	small.Put("k", d)
	if !small.Failed("k") {
		t.Error("other rows have made the document fit")
	}
	if compacted := must(small.Compact(math.MaxInt64, func() error { return nil })); compacted.CheckComplete(0) == nil {
		t.Error("the compacted index passes for complete")
	}
	if raised := must(load(small.Definition(), save(small))); raised.Confirm("k", d.Head) {
		t.Error("the failure outlives a higher limit")
	}

	large := newIndex("SCHEMA t TEXT")
	large.Put("k", d)
	lowered := must(Load(large.Definition(), fillFrom(bytes.NewReader(save(large))), math.MaxInt64, smallRowBytes, nil))
	if large.Failed("k") || !lowered.Failed("k") {
		t.Error("the row outlives a lower limit")
	}
}

func TestCompactKeepsOnlyTheRows(t *testing.T) {
	proceed := func() error { return nil }
	x := sampleIndex()
	want := save(x)
	for i := range 1000 {
		x.Put(fmt.Sprint(i), jsonOf(9, fmt.Sprintf(`{"title":"w%d"}`, i)))
	}
	for i := range 1000 {
		x.Remove(fmt.Sprint(i))
	}
	compacted := must(x.Compact(math.MaxInt64, proceed))
	if !bytes.Equal(save(compacted), want) || compacted.Memory() != must(load(x.Definition(), want)).Memory() {
		t.Errorf("the rows have changed, or take %d of %d bytes", compacted.Memory(), x.Memory())
	}
	if _, err := x.Compact(compacted.Memory()-1, proceed); !errors.Is(err, ErrTooLarge) {
		t.Errorf("above the limit: %v", err)
	}
	if _, err := x.Compact(math.MaxInt64, func() error { return ErrTimeout }); !errors.Is(err, ErrTimeout) {
		t.Errorf("when stopped: %v", err)
	}
}
