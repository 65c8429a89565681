package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
)

// ErrNoPoint means that an archive has no restore point that fits a request.
var ErrNoPoint = errors.New("there is no restore point")

// Period is a series of restore points without a gap.
type Period struct {
	From Mark `json:"from"`
	To   Mark `json:"to"`
}

// Timeline describes what can be restored. Its lists are in the order of time.
type Timeline struct {
	Oldest    Mark       `json:"oldest"`
	Newest    Mark       `json:"newest"`
	Periods   []Period   `json:"periods"`
	Flushes   []Flush    `json:"flushes"`
	Deletions []Deletion `json:"deletions"`
	Truncated bool       `json:"truncated"` // earlier periods, flushes or deletions are left out
	Segments  int64      `json:"segments"`
	Base      bool       `json:"base"` // a base is in progress
}

// ReadTimeline returns up to limit of the latest periods, and as many flushes and mass deletions. It reads a
// header for each. With a defect, it also returns what it has found.
func (a *Archive) ReadTimeline(ctx context.Context, limit int) (t Timeline, err error) {
	t = Timeline{
		Newest: a.newest.Point, Periods: []Period{}, Flushes: []Flush{}, Deletions: []Deletion{},
		Segments: a.newest.Segment - a.first + 1, Base: a.newest.NextBase.First != 0,
	}
	if t.Newest.Segment == 0 {
		return t, a.tailDefect
	} else if t.Oldest, err = a.findOldest(ctx); err != nil {
		return t, err
	}
	for h := a.newest; err == nil; h, err = a.readHeader(ctx, h.GapFrom.Segment) {
		if h.Since.Segment <= t.Oldest.Segment {
			t.Periods = append(t.Periods, Period{t.Oldest, h.Point})
			break
		}
		if t.Periods = append(t.Periods, Period{h.Since, h.Point}); len(t.Periods) >= limit {
			t.Truncated = true
			break
		}
	}
	flushErr := a.visitFlushes(ctx, t.Oldest, func(f Flush) bool {
		if len(t.Flushes) >= limit {
			t.Truncated = true
			return false
		}
		t.Flushes = append(t.Flushes, f)
		return true
	})
	deletions, deletionErr := a.listDeletions(ctx, t.Oldest, limit+1)
	t.Truncated = t.Truncated || len(deletions) > limit
	t.Deletions = append(t.Deletions, deletions[:min(len(deletions), limit)]...)
	slices.Reverse(t.Deletions)
	slices.Reverse(t.Periods)
	slices.Reverse(t.Flushes)
	return t, cmp.Or(err, flushErr, deletionErr, a.tailDefect)
}

// visitFlushes visits the flushes after a point, from the latest back, until visit returns false.
func (a *Archive) visitFlushes(ctx context.Context, oldest Mark, visit func(Flush) bool) error {
	// The cut before a flush arrives earlier than the one that shows its effect.
	if h := a.newest; h.BeforeFlush && !visit(Flush{Before: h.Point, InGap: !h.isPoint()}) {
		return nil
	}
	for n := a.newest.latestFlush(); n > oldest.Segment; {
		h, err := a.readHeader(ctx, n)
		if err != nil || h.Flush == nil || !visit(*h.Flush) {
			return err
		}
		n = h.LastFlush
	}
	return nil
}

// ListRestarts returns the restore point before each recent base that the store has forced, the latest first.
// One cause is a loss of records, which all later points lack too. The list ends at an unreadable segment.
func (a *Archive) ListRestarts(ctx context.Context) (points []Mark) {
	const maxBases = 30
	for i, h := 0, a.newest; i < maxBases && h.Base.First > a.first; i++ {
		var err error
		if h, err = a.readHeader(ctx, h.Base.First-1); err != nil || h.Base.First < a.first {
			break
		} else if h.Point.Segment > h.findSeriesStart() && !h.isPoint() { // a new owner begins with a base too
			points = append(points, h.Point)
		}
	}
	return points
}

// findOldest returns the first restore point whose base has not been deleted.
func (a *Archive) findOldest(ctx context.Context) (Mark, error) {
	if a.newest.Point.Segment == 0 {
		return a.Latest()
	}
	_, h, err := a.search(ctx, func(h *header) bool { return h.Base.First >= a.first })
	if h == nil {
		return Mark{}, cmp.Or(err, nameDefect(a.newest.Base.First, ErrMissing))
	}
	return h.Base.End, nil
}

// Latest returns the newest restore point.
func (a *Archive) Latest() (Mark, error) {
	switch point := a.newest.Point; {
	case point.Segment == 0:
		return Mark{}, cmp.Or(a.tailDefect, fmt.Errorf("%w in %s yet: its first base is not complete", ErrNoPoint, a.store))
	case a.tailDefect != nil:
		return Mark{}, suggestPoint(a.tailDefect, point)
	default:
		return point, nil
	}
}

// LatestBase returns the first restore point of the newest base, or zero.
func (a *Archive) LatestBase() Mark { return a.newest.Base.End }

// suggestPoint adds the last restore point before a defect to its error.
func suggestPoint(err error, point Mark) error {
	if !IsDefect(err) || point.Segment == 0 {
		return err
	}
	return fmt.Errorf("%w. The last restore point before it is --at %s", err, point)
}
