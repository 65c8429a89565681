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

// progressBar shows progress on one line of a terminal. On other outputs it prints only notes.
type progressBar struct {
	out      io.Writer
	terminal bool
	unit     string
	before   int64 // units that were already done at the start
	began    time.Time
	shown    time.Time
}

func newProgressBar(out io.Writer, unit string) *progressBar {
	return &progressBar{out: out, terminal: isTerminal(out), unit: unit, began: time.Now()}
}

func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

const clearLine = "\r\x1b[K"

func (b *progressBar) show(done, all int64) {
	now := time.Now()
	if !b.terminal || now.Sub(b.shown) < 200*time.Millisecond {
		return
	}
	b.shown = now
	fmt.Fprint(b.out, clearLine, drawBar(done, all), b.text(done, all, now))
}

// drawBar returns the bar itself. With the longest text after it, the line is 80 columns wide.
func drawBar(done, all int64) string {
	const width = 16
	if all <= 0 {
		return ""
	}
	n := int(min(done, all) * width / all)
	return "[" + strings.Repeat("#", n) + strings.Repeat("-", width-n) + "] "
}

func (b *progressBar) text(done, all int64, now time.Time) string {
	text := health.Grouped(done) + " " + b.unit
	if all > 0 {
		text += fmt.Sprintf(" · %d %%", done*100/all)
	}
	if since, took := done-b.before, now.Sub(b.began); since > 0 && all > 0 && took > 0 {
		left := time.Duration(float64(took) / float64(since) * float64(all-done))
		text += fmt.Sprintf(" · %s/s · %s left", health.Grouped(int64(float64(since)/took.Seconds())), left.Round(time.Second))
	}
	return text
}

func (b *progressBar) note(text string) {
	b.end()
	fmt.Fprintln(b.out, "dsctl: "+text)
}

func (b *progressBar) end() {
	if b.terminal {
		fmt.Fprint(b.out, clearLine)
	}
}

// formatSize formats a byte count with a decimal unit.
func formatSize(n int64) string {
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
