package results

import (
	"io"
	"testing"
)

func TestCompareCPU(t *testing.T) {
	for _, c := range []struct {
		name       string
		set, get   []float64 // CPU time in each round; the base takes 100
		regression bool
	}{
		{"equal", []float64{100, 100, 100}, []float64{100, 100, 100}, false},
		{"within the tolerance", []float64{104, 104, 104}, []float64{104, 104, 104}, false},
		{"noise", []float64{130, 90, 120}, []float64{130, 90, 120}, false},
		{"one row makes up for the other", []float64{125, 125, 125}, []float64{80, 80, 80}, false},
		{"both rows", []float64{108, 102, 110}, []float64{108, 102, 110}, true},
		{"one row", []float64{130, 130, 130}, []float64{100, 100, 100}, true},
		{"a row that was interrupted", []float64{130, 130, 130}, []float64{130}, true},
	} {
		r := &Run{}
		for row, times := range map[string][]float64{"set": c.set, "get": c.get} {
			for _, time := range times {
				r.Turns = append(r.Turns, Turn{Row: row, Party: "new", CPU: time}, Turn{Row: row, Party: "old", CPU: 100})
			}
		}
		err := r.CompareCPU(io.Discard, []Group{{Name: "strings", Rows: []string{"set", "get"}, Party: "new", Base: "old"}})
		if (err != nil) != c.regression {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
