package results

import (
	"math"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestMedian(t *testing.T) {
	for want, of := range map[float64][]float64{3: {9, 3, 1}, 2.5: {4, 1, 2, 3}, 7: {7}} {
		if got := Median(of); got != want {
			t.Errorf("median of %v is %v, want %v", of, got, want)
		}
	}
}

// The chances are those of published tables of the U test.
func TestChance(t *testing.T) {
	for _, c := range []struct {
		a, b []float64
		want float64
	}{
		{[]float64{1, 2, 3, 4, 5}, []float64{6, 7, 8, 9, 10}, 2.0 / 252},
		{[]float64{6, 7, 8, 9, 10}, []float64{1, 2, 3, 4, 5}, 2.0 / 252},
		{[]float64{1, 2, 3}, []float64{4, 5, 6}, 0.1},
		{[]float64{1, 2, 3, 4, 7}, []float64{5, 6, 8, 9, 10}, 8.0 / 252},
		{[]float64{1, 4}, []float64{2, 3}, 1},
		{[]float64{1, 1, 1}, []float64{1, 1, 1}, 1},
	} {
		if got := mannWhitneyP(c.a, c.b); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%v and %v: %v, want %v", c.a, c.b, got, c.want)
		}
	}
}

// example has two parties in three rounds. In each the machine is slower, and the store half as
// fast as the reference.
func example(cpu float64) *Run {
	r := &Run{Machine: "one", Began: time.Unix(0, 0).UTC(), Reference: "redis"}
	for round, speed := range []float64{1000, 500, 100, 50} {
		r.Turns = append(r.Turns,
			Turn{Row: "SET/100/P1", Party: "store", Round: round, PerSecond: speed / 2, CPU: cpu + float64(round)/100, Others: 0.5},
			Turn{Row: "SET/100/P1", Party: "redis", Round: round, PerSecond: speed, CPU: 5, Others: 0.5})
	}
	return r
}

func TestSummaryCountsOnlyTheRowsThatBothHaveRun(t *testing.T) {
	r := &Run{Reference: "replica", Second: "redis"}
	for row, rate := range map[string]float64{"a": 50, "b": 80, "c": 300} {
		r.Turns = append(r.Turns, Turn{Row: row, Party: "store", PerSecond: rate}, Turn{Row: row, Party: "redis", PerSecond: 100})
	}
	r.Turns = append(r.Turns, Turn{Row: "d", Party: "redis", PerSecond: 100})
	var out strings.Builder
	r.Summarize(&out)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Equal(t, len(lines), 3)
	require.Equal(t, strings.Join(strings.Fields(lines[2]), " "), "| store | redis | 3 | 0.80 | 0.50 … 3.00 | 2 |")
}

func TestTable(t *testing.T) {
	var out strings.Builder
	example(20).Table(&out)
	lines := strings.Split(out.String(), "\n")
	if got := strings.Fields(strings.ReplaceAll(lines[3], "|", "")); !reflect.DeepEqual(got[:8],
		[]string{"SET/100/P1", "store", "0.50", "0.50", "…", "0.50", "150", "0.00"}) {
		t.Errorf("%q", got)
	}
	if !strings.Contains(out.String(), "1970-01-01, one. Other programs took 50 %") {
		t.Error(out.String())
	}
}

func TestShapesHasBothRatios(t *testing.T) {
	r := example(20)
	for round, speed := range []float64{2000, 1000, 200, 100} {
		r.Turns = append(r.Turns, Turn{Row: "SET/100/P1", Party: "second", Round: round, PerSecond: speed})
	}
	var out strings.Builder
	r.Shapes(&out, "second")
	want := "| store | 150 | 0.0 | 20.0 | 0.50 | 0.50 … 0.50 | 0.25 |"
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%q is missing in\n%s", want, out.String())
	}
}

func TestMedianRatioNeedsBothTargets(t *testing.T) {
	r := &Run{Turns: []Turn{{Row: "a", Party: "redis", PerSecond: 200}}}
	if !math.IsNaN(r.MedianRatio("a", "store", "redis")) || !math.IsNaN(r.MedianRatio("a", "redis", "store")) {
		t.Error("a target that was not measured has a ratio")
	}
}

func TestDevicesCountsTheRoundWithACompaction(t *testing.T) {
	r := &Run{Reference: "absent", Second: "redis"}
	for _, bytes := range []float64{1000, 7000, 1000} {
		r.Turns = append(r.Turns, Turn{Row: "a", Party: "redis", PerSecond: 200},
			Turn{Row: "a", Party: "store", PerSecond: 100, DeviceBytes: bytes, DeviceWrites: 0.5})
	}
	var out strings.Builder
	r.Devices(&out)
	Compare(&out, r, r)
	for _, want := range []string{"| store | 100 | 0.50 | 0.50 … 0.50 | 0.0 | 0.0 | 3.00 | 0.500 |", "| store | 0.50 | 0.50 |"} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
}

func TestNeighboursJudgesTheLongestWait(t *testing.T) {
	r := &Run{Reference: "redis"}
	add := func(row, party string, rate, millis float64, errors ...string) {
		waits := []Waits{{Kind: "SET", Longest: 1000}, {Kind: "GET", Longest: 1000 * millis}}
		turn := Turn{Row: row, Party: party, PerSecond: rate, Most99: 2000, Waits: waits, Errors: errors}
		r.Turns = append(r.Turns, turn)
	}
	add("a", "redis", 100, 10)
	add("a", "trio", 45, 249)
	add("a", "old-trio", 50, 251)
	add("b", "redis", 100, 200)
	add("b", "trio", 50, 399)
	add("b", "old-trio", 50, 5, "EOF")
	var out strings.Builder
	r.Neighbours(&out, []string{"old"})
	for _, want := range []string{
		"| a | trio | 2.0 | 249 | GET | yes | 45.0 | 0.90 | 0 |",
		"| a | old-trio | 2.0 | 251 | GET | NO | 50.0 | | 0 |",
		"| b | trio | 2.0 | 399 | GET | yes | 50.0 | 1.00 | 0 |",
		"| b | old-trio | 2.0 | 5 | GET | NO | 50.0 | | 1 |",
		"beside | old-trio | redis | trio |",
		"| b | 2 / 5, failed | 2 / 200 | 2 / 399 |",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
}

func TestCompareReadsWhatWasWritten(t *testing.T) {
	name := filepath.Join(t.TempDir(), "run.json")
	require.NoError(t, example(20).Write(name))
	before, err := Read(name)
	if err != nil || !reflect.DeepEqual(before, example(20)) {
		t.Fatalf("read %+v, %v", before, err)
	}
	var out strings.Builder
	Compare(&out, before, example(10))
	want := "+0.0 % | not significant | 20.0 | 10.0 | -50.0 % | significant"
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%q is missing in\n%s", want, out.String())
	}
}
