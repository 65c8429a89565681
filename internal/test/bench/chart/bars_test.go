package chart

import (
	"encoding/xml"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

type element struct {
	Class  string  `xml:"class,attr"`
	X      float64 `xml:"x,attr"`
	X1     float64 `xml:"x1,attr"`
	Y      float64 `xml:"y,attr"`
	Width  float64 `xml:"width,attr"`
	Height float64 `xml:"height,attr"`
	Text   string  `xml:",chardata"`
}

type drawing struct {
	Height float64   `xml:"height,attr"`
	Title  string    `xml:"title"`
	Rects  []element `xml:"rect"`
	Texts  []element `xml:"text"`
	Lines  []element `xml:"line"`
}

// chartOf returns a chart of two groups and two series.
func chartOf(panels ...Panel) Bars {
	return Bars{Title: `a < b & "c"`, Groups: []string{"first", "<second>"}, Series: []string{"ours", "theirs"}, Panels: panels}
}

// draw returns the parsed chart, and its bars.
func draw(t *testing.T, c Bars) (d drawing, bars []element) {
	t.Helper()
	svg, err := c.SVG()
	require.NoError(t, err)
	require.NoError(t, xml.Unmarshal(svg, &d))
	return d, d.Rects[1:]
}

func (d drawing) find(t *testing.T, text string) element {
	t.Helper()
	n := slices.IndexFunc(d.Texts, func(e element) bool { return e.Text == text })
	if n < 0 {
		t.Fatalf("no text %q in %+v", text, d.Texts)
	}
	return d.Texts[n]
}

func near(a, b float64) bool { return math.Abs(a-b) < 0.3 }

func TestBarsAreProportionalAndLabeled(t *testing.T) {
	d, bars := draw(t, chartOf(Panel{Values: [][]float64{{1000, 4000}, {2000, 3000}}}))
	for n, v := range []float64{1000, 4000, 2000, 3000} {
		bar, label := bars[n], d.find(t, Count(v))
		if bar.X != bars[0].X || !near(bar.Width, bars[1].Width*v/4000) || bar.Class != fmt.Sprint("s", n%2) {
			t.Errorf("the bar of %v is %+v, and the longest %+v", v, bar, bars[1])
		}
		if label.X <= bar.X+bar.Width || label.Y < bar.Y || label.Y > bar.Y+bar.Height {
			t.Errorf("the label %+v is not behind its bar %+v", label, bar)
		}
	}
}

func TestZeroSmallAndMissingValuesDiffer(t *testing.T) {
	d, bars := draw(t, chartOf(Panel{Values: [][]float64{{0, 1}, {math.NaN(), 1e6}}}, Panel{Values: [][]float64{{0, 0}, {0, 0}}}))
	if len(bars) != 2 || bars[0].Width != minBar {
		t.Errorf("want a thin bar and a long one: %+v", bars)
	}
	d.find(t, "0")
	if slices.ContainsFunc(d.Texts, func(e element) bool { return e.Text == "NaN" || math.IsNaN(e.X) }) {
		t.Errorf("NaN in %+v", d.Texts)
	}
}

func TestPanelsShareAScaleAndMarkTheReference(t *testing.T) {
	ratio := func(v float64) string { return fmt.Sprintf("%.2f", v) }
	d, bars := draw(t, chartOf(
		Panel{Values: [][]float64{{1, 0.5}, {0.5, 0.5}}, Max: 2, Reference: Reference{1, "peer"}, Format: ratio},
		Panel{Values: [][]float64{{1, 2}, {0.25, 0.5}}, Max: 2, Format: ratio}))
	if !near(bars[0].Width, bars[4].Width) {
		t.Errorf("equal values have the bars %+v and %+v", bars[0], bars[4])
	}
	lines := slices.DeleteFunc(d.Lines, func(e element) bool { return e.Class != "reference" })
	if len(lines) != 4 || !near(lines[0].X1, bars[0].X+bars[0].Width) {
		t.Fatalf("the reference %+v is not at the end of %+v", lines, bars[0])
	}
	if label := d.find(t, "peer"); !near(label.X+textWidth("peer")/2, lines[0].X1) || label.Y > bars[0].Y {
		t.Errorf("the label %+v is not above the reference %+v", label, lines[0])
	}
	if number := d.find(t, "0.50"); number.X <= lines[0].X1 {
		t.Errorf("the number %+v is not behind the reference %+v", number, lines[0])
	}
	d.find(t, "0.25")
}

func TestTextsAreEscapedAndDoNotOverlap(t *testing.T) {
	p := Panel{Title: "panel", Values: [][]float64{{1e6, 5}, {0, 1e6}}}
	parts := p
	parts.Totals = [][]float64{{2e6, 7}, {3, 1e6}}
	c := chartOf(p, parts, p)
	c.Headings = map[int]string{1: "a heading that is wider than the names of the groups"}
	d, _ := draw(t, c)
	heading := d.find(t, c.Headings[1])
	if d.Title != c.Title || heading.Y <= d.find(t, "5 of 7").Y || heading.Y >= d.find(t, "<second>").Y {
		t.Errorf("%+v", d)
	}
	for n, a := range d.Texts {
		right := a.X + textWidth(a.Text)
		if right > width || a.Y > d.Height {
			t.Errorf("%+v is outside the chart", a)
		}
		for _, b := range d.Texts[n+1:] {
			if a.Y == b.Y && right > b.X {
				t.Errorf("%+v overlaps %+v", a, b)
			}
		}
	}
}

func TestInvalidCharts(t *testing.T) {
	crowded := chartOf(Panel{Values: [][]float64{{1, 1}, {1, 1}}})
	crowded.Series[0] = strings.Repeat("x", 200)
	for name, c := range map[string]Bars{
		"no panel":      chartOf(),
		"missing group": chartOf(Panel{Values: [][]float64{{1, 1}}}),
		"missing value": chartOf(Panel{Values: [][]float64{{1, 1}, {1}}}),
		"missing total": chartOf(Panel{Values: [][]float64{{1, 1}, {1, 1}}, Totals: [][]float64{{1, 1}}}),
		"negative":      chartOf(Panel{Values: [][]float64{{1, 1}, {1, -1}}}),
		"infinite":      chartOf(Panel{Values: [][]float64{{1, 1}, {1, math.Inf(1)}}}),
		"no room":       crowded,
	} {
		if _, err := c.SVG(); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestCount(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 999: "999", 999.6: "1,000", 123456: "123,456", 1234567: "1,234,567"} {
		if got := Count(v); got != want {
			t.Errorf("Count(%v) = %q, want %q", v, got, want)
		}
	}
}
