package bloom

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// growFully fills layers until the filter can't get another one.
func growFully(f *Filter) (err error) {
	for err == nil {
		f.Last().Items = f.Last().Capacity
		err = f.MakeRoom()
	}
	return err
}

func TestGrowthEndsWithAValidFilter(t *testing.T) {
	for _, c := range []struct {
		plan   Plan
		layers int
		err    error
	}{
		{DefaultPlan(), 22, ErrTooLarge},
		{Plan{Settings{Scaling, MaxGrowth}, MaxCapacity, 0.9}, 1, ErrTooLarge},
		{Plan{Settings{Scaling, 1}, 1, 0.9}, 1072, ErrRateTooLow},
		{Plan{Settings{NonScaling, 2}, 1, 0.9}, 1, ErrFull},
	} {
		f, _ := New(c.plan)
		if err := growFully(&f); !errors.Is(err, c.err) || len(f.Layers) != c.layers {
			t.Errorf("%+v ends with %d layers: %v", c.plan, len(f.Layers), err)
		}
		parsed, err := ParseHeader(f.AppendHeader(nil))
		if err != nil || parsed.Settings != f.Settings || !slices.Equal(parsed.Layers, f.Layers) {
			t.Errorf("the header of %+v does not describe its filter: %v", c.plan, err)
		}
	}
}

func TestBadHeadersNameTheirProblem(t *testing.T) {
	for problem, forge := range map[string]func(*Filter){
		"options 1,":                  func(f *Filter) { f.Options = 1 },
		"expansion is 0":              func(f *Filter) { f.Growth = 0 },
		"has 0 layers":                func(f *Filter) { f.Layers = nil },
		"for 1101 layers":             func(f *Filter) { f.Layers = slices.Repeat(f.Layers, MaxLayers+1) },
		"more than 4 GiB":             func(f *Filter) { f.Last().Bytes = 1 << 61 },
		"would exceed 4 GiB":          func(f *Filter) { f.Layers = append(f.Layers, *f.Last()); f.Last().Bytes = MaxBytes },
		"0 bits":                      func(f *Filter) { f.Last().Bits = 0 },
		"1153 bits in 144 bytes":      func(f *Filter) { f.Last().Bits++ },
		"0 hashes":                    func(f *Filter) { f.Last().Hashes = 0 },
		"4294967295 hashes":           func(f *Filter) { f.Last().Hashes = math.MaxUint32 },
		"capacity of 0":               func(f *Filter) { f.Last().Capacity = 0 },
		"9223372036854775807 items a": func(f *Filter) { f.Last().Items = math.MaxInt64 },
		"rate of NaN":                 func(f *Filter) { f.Last().Rate = math.NaN() },
	} {
		f, _ := New(DefaultPlan())
		forge(&f)
		if _, err := ParseHeader(f.AppendHeader(nil)); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want %q", err, problem)
		}
	}
}

// FuzzParseHeader checks that an accepted header encodes to the same bytes, and keeps its bits within its layers.
func FuzzParseHeader(f *testing.F) {
	filter, _ := New(DefaultPlan())
	header := filter.AppendHeader(nil)
	for _, seed := range [][]byte{header, header[:19], header[:72], append(header[:72:72], 10)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, header []byte) {
		parsed, err := ParseHeader(header)
		if err != nil {
			return
		}
		const derived = 8 // the sum of the layers' items
		require.Equal(t, bytes.Equal(parsed.AppendHeader(nil)[derived:], header[derived:]), true)
		_ = growFully(&parsed)
		for _, l := range parsed.Layers {
			offset, _ := l.Locate(HashItem(header), l.Hashes-1)
			require.Equal(t, offset < l.Bytes && parsed.Bytes() <= MaxBytes, true)
		}
	})
}
