package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// FindAt returns the latest restore point up to a time, unless that time is in a gap or outside the archive.
// If the clock has passed the time more than once, it must be that of exactly one point.
func (a *Archive) FindAt(ctx context.Context, t time.Time) (Mark, error) {
	if err := a.awaitCut(ctx, t); err != nil {
		return Mark{}, err
	}
	s, err := a.surveyClock(ctx)
	if err != nil {
		return Mark{}, err
	}
	wanted := Mark{At: t.UnixMilli()}
	m, err := s.findPoint(wanted)
	if !errors.Is(err, ErrNoPoint) {
		return m, err
	}
	if err := s.sample(); err != nil {
		return Mark{}, err
	}
	return s.findPoint(wanted)
}

// FindCovering is like FindAt, but returns the first restore point that has all changes up to a time.
func (a *Archive) FindCovering(ctx context.Context, t time.Time) (Mark, error) {
	m, err := a.FindAt(ctx, t)
	if err != nil || m.At == t.UnixMilli() {
		return m, err
	}
	for segment := m.Segment + 1; segment <= a.newest.Point.Segment; segment++ {
		h, err := a.readHeader(ctx, segment)
		if err != nil {
			return Mark{}, err
		}
		if h.isPoint() {
			return h.Point, nil
		}
	}
	return m, nil // FindAt has waited for later changes
}

// FindExact returns the restore point that has both a time and a segment.
func (a *Archive) FindExact(ctx context.Context, t time.Time, segment int64) (Mark, error) {
	wanted := Mark{segment, t.UnixMilli()}
	if a.first <= segment && segment <= a.newest.Segment {
		h, err := a.readHeader(ctx, segment)
		if err != nil || h.Point == wanted {
			return wanted, err
		}
	}
	return Mark{}, fmt.Errorf("%w at %s in segment %d", ErrNoPoint, wanted, segment)
}

func (s *clockSurvey) findPoint(wanted Mark) (Mark, error) {
	brackets, err := s.searchTime(wanted.At)
	if err != nil {
		return Mark{}, err
	}
	brackets = slices.DeleteFunc(brackets, func(b bracket) bool { return b.before == nil || b.before.Base.First < s.first })
	if len(brackets) == 0 {
		oldest, err := s.findOldest(s.ctx)
		return Mark{}, cmp.Or(err, fmt.Errorf("%w at %s: the oldest is %s", ErrNoPoint, wanted, oldest))
	}
	var points []Mark
	for _, b := range brackets {
		m, err := s.checkBracket(s.ctx, b, wanted)
		if err == nil {
			points = append(points, m)
		}
	}
	if len(points) > 0 {
		return chooseUnambiguous(points, wanted)
	}
	nearest := slices.MaxFunc(brackets, func(a, b bracket) int { return cmp.Compare(a.before.Point.At, b.before.Point.At) })
	return s.checkBracket(s.ctx, nearest, wanted)
}

// chooseUnambiguous chooses among the points that different eras have for a time.
func chooseUnambiguous(points []Mark, wanted Mark) (Mark, error) {
	exact := slices.DeleteFunc(slices.Clone(points), func(m Mark) bool { return m.At != wanted.At })
	if len(points) == 1 {
		return points[0], nil
	} else if len(exact) == 1 {
		return exact[0], nil
	}
	var choices []string
	for _, m := range points {
		choices = append(choices, fmt.Sprintf("%s/%d", m, m.Segment))
	}
	return Mark{}, fmt.Errorf("the router's clock stepped back, and passed %s more than once. Use one of these times, which are in order: %s",
		wanted, strings.Join(choices, " or "))
}

// checkBracket returns the point before a time, if it stands for that time.
func (a *Archive) checkBracket(ctx context.Context, b bracket, wanted Mark) (Mark, error) {
	before, after := b.before, b.after
	switch {
	case before.Point.At == wanted.At:
	case after == nil && before.Segment < a.newest.Segment:
		return Mark{}, fmt.Errorf("%w at %s: the router's clock stepped back after --at %s, and the newest is %s",
			ErrNoPoint, wanted, before.Point, a.newest.Point)
	case after == nil && before.isPoint() && wanted.At-before.At <= liveMillis:
		return a.Latest()
	case after == nil:
		return Mark{}, fmt.Errorf("%w at %s: the newest is %s", ErrNoPoint, wanted, before.Point)
	case after.Segment != before.Segment+1:
		_, err := a.readHeader(ctx, before.Segment+1)
		return before.Point, suggestPoint(err, before.Point)
	case after.Since != before.Since, wanted.At-before.Point.At > maxLagMillis:
		return Mark{}, fmt.Errorf("%w at %s, which is in a gap: choose --at %s before it, or --at %s after it",
			ErrNoPoint, wanted, before.Point, after.Point)
	}
	return before.Point, nil
}

// bracketTime returns a bracket for each era.
func (a *Archive) bracketTime(ctx context.Context, t time.Time) ([]bracket, error) {
	s, err := a.surveyClock(ctx)
	if err == nil {
		err = s.sample()
	}
	if err != nil {
		return nil, err
	}
	return s.searchTime(t.UnixMilli())
}

// findSince returns the last restore point before the clock first passed a time, or else the oldest.
func (a *Archive) findSince(ctx context.Context, since time.Time) (Mark, error) {
	start, err := a.findOldest(ctx)
	if err != nil || !since.After(start.Time()) {
		return start, err
	}
	brackets, err := a.bracketTime(ctx, since)
	for _, b := range brackets {
		if b.before != nil && b.before.Point.Segment > start.Segment {
			start = b.before.Point
		}
		if b.after != nil || start.At == since.UnixMilli() {
			break
		}
	}
	return start, err
}

// findUntil returns the last restore point up to a time, or zero. The zero time means the newest point.
func (a *Archive) findUntil(ctx context.Context, until time.Time) (end Mark, err error) {
	if until.IsZero() {
		return a.newest.Point, nil
	}
	brackets, err := a.bracketTime(ctx, until)
	for _, b := range brackets {
		if b.before != nil {
			end = b.before.Point
		}
	}
	return end, err
}

const (
	// liveMillis is the age up to which the newest segment may be that of a running archiver.
	liveMillis = idleMillis + 5000
	// maxLagMillis is how much earlier than requested a point may be. Even without a gap, two points are far
	// apart if the router was suspended, or its clock was wrong for a while.
	maxLagMillis = 3 * idleMillis
	// uploadDelay is how long a running archiver usually needs to upload a change.
	uploadDelay = 2 * time.Second
)

// awaitCut gives a running archiver a moment to upload the changes up to a time that has just passed.
func (a *Archive) awaitCut(ctx context.Context, t time.Time) (err error) {
	for err == nil && a.newest.At < t.UnixMilli() && t.UnixMilli()-a.newest.At <= liveMillis && time.Since(t).Abs() < uploadDelay {
		if err = respclient.Sleep(ctx, 2*pollInterval); err == nil {
			err = a.extend(ctx)
		}
	}
	return err
}
