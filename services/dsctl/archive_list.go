package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/ops/health"
)

type archiveListCmd struct {
	archiveLocation
	Limit int `default:"100" help:"Show at most this many of the latest periods, and as many flushes and mass deletions."`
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
	steps, stepErr := a.ListClockSteps(s.ctx)
	list := archiveListing{t, steps}
	return cmp.Or(s.show(list, func() { printTimeline(s.out, list) }), err, stepErr)
}

type archiveListing struct {
	archive.Timeline
	ClockSteps []archive.ClockStep `json:"clock_steps,omitempty"`
}

// timelineEvent is a line about something that happened after a segment.
type timelineEvent struct {
	segment int64
	text    string
}

func (t archiveListing) listEvents() (events []timelineEvent) {
	for _, f := range t.Flushes {
		events = append(events, timelineEvent{f.Before.Segment, describeFlush(f)})
	}
	for _, d := range t.Deletions {
		text := fmt.Sprintf("mass deletion of about %s keys in %s after %s", health.Grouped(d.Keys), nameDatabases(d.Databases), d.Before)
		events = append(events, timelineEvent{d.Before.Segment, text})
	}
	for _, step := range t.ClockSteps {
		text := fmt.Sprintf("the router's clock stepped back from %s to %s", step.From, step.To)
		events = append(events, timelineEvent{step.From.Segment, text})
	}
	slices.SortStableFunc(events, func(a, b timelineEvent) int { return cmp.Compare(a.segment, b.segment) })
	return events
}

func nameDatabases(databases []kv.DB) string {
	numbers := strings.Trim(fmt.Sprint(databases), "[]")
	if len(databases) == 1 {
		return "database " + numbers
	}
	return "databases " + strings.ReplaceAll(numbers, " ", ", ")
}

func describeGap(from, to archive.Mark) string {
	if to.At < from.At {
		return "unknown length"
	}
	return to.Time().Sub(from.Time()).String()
}

func printTimeline(out io.Writer, t archiveListing) {
	if len(t.Periods) == 0 {
		fmt.Fprintln(out, "no restore point yet: the first base is not complete")
		return
	}
	if t.Truncated {
		fmt.Fprintf(out, "earlier periods, flushes or deletions are left out (--limit); the oldest restore point is %s\n", t.Oldest)
	}
	events := t.listEvents()
	for i, p := range t.Periods {
		if i > 0 {
			fmt.Fprintf(out, "gap of %s\n", describeGap(t.Periods[i-1].To, p.From))
		}
		fmt.Fprintf(out, "restorable from %s to %s\n", p.From, p.To)
		for ; len(events) > 0 && events[0].segment <= p.To.Segment; events = events[1:] {
			fmt.Fprintln(out, "  "+events[0].text)
		}
	}
	fmt.Fprintf(out, "%s segments; the newest restore point is %s old\n", health.Grouped(t.Segments), formatAge(t.Newest))
	if t.Base {
		fmt.Fprintln(out, "a new base has begun, and is not complete yet")
	}
}
