package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/distributedstorage/ds/internal/ops/health"
)

// bar shows how far something is, on one line of a terminal. Elsewhere it shows only notes.
type bar struct {
	out      io.Writer
	terminal bool
	unit     string
	before   int64 // what was done when it began
	began    time.Time
	shown    time.Time
}

func newBar(out io.Writer, unit string) *bar {
	return &bar{out: out, terminal: isTerminal(out), unit: unit, began: time.Now()}
}

func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

const clearLine = "\r\x1b[K"

func (b *bar) show(done, all int64) {
	now := time.Now()
	if !b.terminal || now.Sub(b.shown) < 200*time.Millisecond {
		return
	}
	b.shown = now
	fmt.Fprint(b.out, clearLine, filled(done, all), b.text(done, all, now))
}

// filled draws the part that is done. With the longest text behind it, the line has 80 columns.
func filled(done, all int64) string {
	const width = 16
	if all <= 0 {
		return ""
	}
	n := int(min(done, all) * width / all)
	return "[" + strings.Repeat("#", n) + strings.Repeat("-", width-n) + "] "
}

func (b *bar) text(done, all int64, now time.Time) string {
	text := health.Grouped(done) + " " + b.unit
	if all > 0 {
		text += fmt.Sprintf(" · %d %%", done*100/all)
	}
	if since, took := done-b.before, now.Sub(b.began); since > 0 && all > 0 && took > 0 {
		left := time.Duration(float64(took) / float64(since) * float64(all-done))
		text += fmt.Sprintf(" · %s a second · %s left", health.Grouped(int64(float64(since)/took.Seconds())), left.Round(time.Second))
	}
	return text
}

func (b *bar) note(text string) {
	b.end()
	fmt.Fprintln(b.out, "dsctl: "+text)
}

func (b *bar) end() {
	if b.terminal {
		fmt.Fprint(b.out, clearLine)
	}
}

// sized writes a size for people.
func sized(n int64) string {
	units := []string{"B", "KB", "MB", "GB", "TB"}
	size := float64(n)
	for ; size >= 1000 && len(units) > 1; units = units[1:] {
		size /= 1000
	}
	if units[0] == "B" {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", size, units[0])
}
