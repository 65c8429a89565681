package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/ops/health"
)

type archiveListCmd struct {
	archiveLocation
	Limit int `default:"100" help:"Show at most this many of the latest periods, and as many flushes."`
}

// Run shows an archive's timeline.
func (l *archiveListCmd) Run(s *session) error {
	if l.Limit < 1 {
		return errors.New("--limit must be at least 1")
	}
	a, err := l.openArchive(s)
	if err != nil {
		return err
	}
	t, err := a.ReadTimeline(s.ctx, l.Limit)
	if err != nil && len(t.Periods) == 0 {
		return err
	}
	return cmp.Or(s.show(t, func() { printTimeline(s.out, t) }), err)
}

func printTimeline(out io.Writer, t archive.Timeline) {
	if len(t.Periods) == 0 {
		fmt.Fprintln(out, "no restore point yet: the first base is not complete")
		return
	}
	if t.Truncated {
		fmt.Fprintf(out, "earlier periods or flushes are left out (--limit); the oldest restore point is %s\n", t.Oldest)
	}
	flushes := t.Flushes
	for i, p := range t.Periods {
		if i > 0 {
			fmt.Fprintf(out, "gap of %s\n", p.From.Time().Sub(t.Periods[i-1].To.Time()))
		}
		fmt.Fprintf(out, "restorable from %s to %s\n", p.From, p.To)
		for ; len(flushes) > 0 && flushes[0].Before.Segment <= p.To.Segment; flushes = flushes[1:] {
			fmt.Fprintln(out, "  "+describeFlush(flushes[0]))
		}
	}
	fmt.Fprintf(out, "%s segments; the newest restore point is %s old\n", health.Grouped(t.Segments), formatAge(t.Newest))
	if t.Base {
		fmt.Fprintln(out, "a new base has begun, and is not complete yet")
	}
}
