package chart

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// Bars is a chart with one row for each series in each group. Its panels stand side by side, and share the rows.
type Bars struct {
	Title    string
	Groups   []string       // their names, which may be empty
	Headings map[int]string // by group; each has a row of its own above that group
	Series   []string       // the first one is emphasized
	Panels   []Panel
	Notes    []string // lines below the panels
}

// Panel is a column of bars on a linear scale that starts at zero.
type Panel struct {
	Title  string
	Values [][]float64 // by group and series; NaN leaves the row empty
	Totals [][]float64 // nil, or for each value the whole of which it is a part

	Format    func(float64) string // of the label behind a bar; the default is Count
	Max       float64              // extends the scale, so that panels can share one
	Reference Reference
}

// Reference is a value that a vertical line marks, if it is positive.
type Reference struct {
	Value float64
	Label string
}

func (p Panel) formatLabel(group, series int) string {
	format := p.Format
	if format == nil {
		format = Count
	}
	label := format(p.Values[group][series])
	if p.Totals != nil {
		label += " of " + format(p.Totals[group][series])
	}
	return label
}

// measureLabels returns the width that the longest label needs behind its bar.
func (p Panel) measureLabels() (widest float64) {
	for g, values := range p.Values {
		for s := range values {
			widest = max(widest, textWidth(p.formatLabel(g, s)))
		}
	}
	return runeWidth + widest
}

// findEnd returns the highest value of the scale.
func (p Panel) findEnd() float64 {
	measured := slices.DeleteFunc(slices.Concat(p.Values...), math.IsNaN)
	return slices.Max(append(measured, p.Max, p.Reference.Value))
}

// The layout, in pixels.
const (
	width     = 860
	margin    = 16
	gap       = 14 // between columns, and between groups
	rowHeight = 20
	barHeight = 14
	baseline  = 14  // of a row's text, from the top of the row
	runeWidth = 7.0 // an estimate, since the reader's system chooses the font
	minBar    = 1.5 // keeps a small value distinct from zero
)

const style = `<style>
text{font:13px system-ui,"Segoe UI",Helvetica,Arial,sans-serif;fill:#1f2328}
.title{font-size:15px}.title,.strong,.heading{font-weight:600}.heading{font-style:italic}
.page{fill:#fff;stroke:#d1d9e0}.rule{stroke:#d1d9e0}.reference{stroke:#59636e;stroke-dasharray:3 3}
.s0{fill:#0969da}.s1{fill:#bc4c00}.s2{fill:#818b98}.s3{fill:#8250df}
@media(prefers-color-scheme:dark){
text{fill:#f0f6fc}
.page{fill:#0d1117;stroke:#3d444d}.rule{stroke:#3d444d}.reference{stroke:#9198a1}
.s0{fill:#4493f8}.s1{fill:#f0883e}.s2{fill:#9198a1}.s3{fill:#ab7df8}
}
</style>
`

// colors is the number of bar colors in style.
const colors = 4

// Count formats a value as an integer with thousands separators.
func Count(v float64) string {
	digits := strconv.FormatFloat(v, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// SVG draws the chart. It fails if the values do not match the rows, or if the labels leave no room for bars.
func (c Bars) SVG() ([]byte, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	var svg canvas
	bottom := c.rowTop(len(c.Groups), 0) - gap
	height := bottom + float64(len(c.Notes)*rowHeight) + margin
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%g" viewBox="0 0 %[1]d %[2]g" role="img">`+"\n", width, height)
	fmt.Fprintf(&svg, "<title>%s</title>\n%s", html.EscapeString(c.Title), style)
	svg.rect("page", 0.5, 0.5, width-1, height-1)
	svg.text("title", margin, margin, c.Title)

	left := c.drawRowLabels(&svg)
	room := width - margin + gap - left
	for _, p := range c.Panels {
		room -= p.measureLabels() + gap
	}
	longestBar := room / float64(len(c.Panels))
	if longestBar < rowHeight {
		return nil, errors.New("the labels leave no room for the bars")
	}
	for _, p := range c.Panels {
		c.drawPanel(&svg, p, left, longestBar)
		left += longestBar + p.measureLabels() + gap
	}
	for n, note := range c.Notes {
		svg.text("", margin, bottom+gap/2+float64(n*rowHeight), note)
	}
	svg.WriteString("</svg>\n")
	return svg.Bytes(), nil
}

func (c Bars) validate() error {
	if len(c.Groups) == 0 || len(c.Series) == 0 || len(c.Panels) == 0 {
		return errors.New("a chart needs a group, a series and a panel")
	}
	fits := func(values [][]float64) bool {
		return len(values) == len(c.Groups) && !slices.ContainsFunc(values, func(v []float64) bool { return len(v) != len(c.Series) })
	}
	for _, p := range c.Panels {
		if !fits(p.Values) || p.Totals != nil && !fits(p.Totals) {
			return fmt.Errorf("panel %q needs %d groups of %d values", p.Title, len(c.Groups), len(c.Series))
		}
		if slices.ContainsFunc(slices.Concat(p.Values...), func(v float64) bool { return v < 0 || math.IsInf(v, 0) }) {
			return fmt.Errorf("panel %q has a negative or infinite value", p.Title)
		}
	}
	return nil
}

// findHeaderEnd returns the lower edge of the panels' titles, and of the labels of their references.
func (c Bars) findHeaderEnd() float64 {
	end := margin + 2*rowHeight + gap/2.0
	if slices.ContainsFunc(c.Panels, func(p Panel) bool { return p.Reference.Label != "" }) {
		end += rowHeight
	}
	return end
}

func (c Bars) rowTop(group, series int) float64 {
	rows := group*len(c.Series) + series
	for g := range c.Headings {
		if g <= group {
			rows++
		}
	}
	return c.findHeaderEnd() + gap/2 + float64(group*gap+rows*rowHeight)
}

// drawRowLabels draws the names of the groups and series, and returns the left edge of the first panel.
func (c Bars) drawRowLabels(svg *canvas) float64 {
	seriesLeft := margin + textWidth(c.Groups...) + gap
	for g, group := range c.Groups {
		top := c.rowTop(g, 0)
		svg.text("", margin, top, group)
		if heading, has := c.Headings[g]; has {
			top -= rowHeight
			svg.text("heading", margin, top, heading)
		}
		svg.line("rule", margin, top-gap/2, width-margin, top-gap/2)
		for s, series := range c.Series {
			svg.text(seriesClass(s), seriesLeft, c.rowTop(g, s), series)
		}
	}
	return seriesLeft + textWidth(c.Series...) + gap
}

func (c Bars) drawPanel(svg *canvas, p Panel, left, longestBar float64) {
	scale := longestBar / cmp.Or(p.findEnd(), 1)
	svg.text("strong", left, margin+rowHeight+gap/2, p.Title)
	reference := left + p.Reference.Value*scale
	if p.Reference.Value > 0 {
		label := p.Reference.Label
		svg.text("", max(left, reference-textWidth(label)/2), c.findHeaderEnd()-rowHeight, label)
	}
	for g, values := range p.Values {
		for s, v := range values {
			if math.IsNaN(v) {
				continue
			}
			top, labelLeft := c.rowTop(g, s), left
			if v > 0 {
				length := max(v*scale, minBar)
				svg.rect(fmt.Sprint("s", s%colors), left, top+(rowHeight-barHeight)/2, length, barHeight)
				labelLeft += length + runeWidth
			}
			if p.Reference.Value > 0 {
				svg.line("reference", reference, top-gap/2, reference, top+rowHeight+gap/2)
				labelLeft = max(labelLeft, reference+runeWidth) // so that the line crosses no number
			}
			svg.text(seriesClass(s), labelLeft, top, p.formatLabel(g, s))
		}
	}
}

func seriesClass(series int) string {
	if series == 0 {
		return "strong"
	}
	return ""
}

// textWidth estimates the width of the longest line.
func textWidth(lines ...string) (widest float64) {
	for _, line := range lines {
		widest = max(widest, float64(utf8.RuneCountInString(line))*runeWidth)
	}
	return widest
}

// canvas collects SVG elements, one on a line.
type canvas struct{ bytes.Buffer }

// text writes into the row that begins at top.
func (c *canvas) text(class string, left, top float64, text string) {
	fmt.Fprintf(c, `<text class="%s" x="%.1f" y="%.1f">%s</text>`+"\n", class, left, top+baseline, html.EscapeString(text))
}

func (c *canvas) rect(class string, left, top, width, height float64) {
	fmt.Fprintf(c, `<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`+"\n", class, left, top, width, height)
}

func (c *canvas) line(class string, x1, y1, x2, y2 float64) {
	fmt.Fprintf(c, `<line class="%s" x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f"/>`+"\n", class, x1, y1, x2, y2)
}
