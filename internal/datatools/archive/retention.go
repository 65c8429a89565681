package archive

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/ops/health"
)

const (
	// deletionDelay lets the restore of a point finish that has just become too old.
	deletionDelay     = 24 * time.Hour
	retentionInterval = 10 * time.Minute
)

// maintain reads the history for the report, and then applies the retention and measures the size until
// the context ends.
func (a *archiver) maintain(ctx context.Context, stored *Archive) {
	stored.retryTimeout = retryTimeout
	history, err := stored.ReadTimeline(ctx, health.MaxArchiveMarks+2)
	if a.status.addHistory(history); err != nil && ctx.Err() == nil {
		a.status.notef("the status may lack earlier gaps and flushes: %v", err)
	}
	sizes := directorySizes{}
	for {
		stored.newest = a.uploaded.Load()
		wait := retentionInterval
		err = a.updateOldest(ctx, stored)
		if err == nil {
			err = a.applyRetention(ctx, stored)
		}
		sizeErr := a.updateSize(ctx, stored, sizes)
		err = cmp.Or(err, sizeErr)
		if ctx.Err() != nil {
			return
		} else if a.status.setOutcome(maintaining, err); err != nil {
			wait = reminderInterval
		}
		if respclient.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// updateOldest notices that something else, such as a lifecycle rule, has deleted the oldest segments.
func (a *archiver) updateOldest(ctx context.Context, stored *Archive) error {
	newest := stored.newest
	if newest.Point.Segment == 0 {
		return nil
	}
	if _, err := stored.readHeader(ctx, stored.first); errors.Is(err, ErrMissing) {
		first, err := stored.findEnd(ctx, false)
		if err != nil {
			return err
		}
		stored.first = cmp.Or(first, newest.Segment)
	}
	oldest, err := stored.findOldest(ctx)
	if err == nil {
		a.status.update(func(r *health.Archive) { r.Oldest = oldest.At })
	}
	return err
}

func (a *archiver) applyRetention(ctx context.Context, stored *Archive) error {
	first := stored.first
	last := a.spool.last.Load()
	keep := a.Keep.resolve(last, max(last.At, last.Clock))
	kept, err := stored.deleteExpired(ctx, keep, time.Now())
	if stored.first > first {
		a.status.update(func(r *health.Archive) { r.Oldest = kept.End.At })
		a.status.notef("deleted %d segments; the oldest restore point is %s", stored.first-first, kept.End)
	}
	return err
}

// deleteExpired returns the oldest base that it has kept, or zero. The archiver usually shares the router's
// clock, so the storage's clock must agree with both before anything is deleted.
func (a *Archive) deleteExpired(ctx context.Context, keep retention, now time.Time) (base, error) {
	findKept := func(now time.Time) (base, error) {
		period := keep.periodAt(min(a.newest.Point.At, now.UnixMilli()))
		if period == 0 {
			return base{}, nil
		}
		return a.findKeptBase(ctx, period, now)
	}
	kept, err := findKept(now)
	if err != nil || kept.First <= a.first {
		return kept, err
	}
	var uploaded time.Time
	err = a.store.List(ctx, segmentName(a.newest.Segment), func(o objectstore.Object) error {
		uploaded = o.Modified
		return nil
	})
	if err == nil && uploaded.Before(now) {
		kept, err = findKept(uploaded)
	}
	if err != nil {
		return kept, err
	}
	return kept, a.deleteBefore(ctx, kept.First)
}

// findKeptBase returns the base of the oldest point that retention keeps, or zero if it keeps everything.
// Both the router's clock and now must find a point too old.
func (a *Archive) findKeptBase(ctx context.Context, keep time.Duration, now time.Time) (base, error) {
	limit := min(a.newest.Point.At, now.UnixMilli()) - keep.Milliseconds() - deletionDelay.Milliseconds()
	h, _, err := a.search(ctx, func(h *header) bool { return max(h.At, h.Clock) > limit })
	if h == nil {
		return base{}, err
	}
	return h.Base, nil
}

// deleteBefore deletes in order, so that an interruption leaves no hole.
func (a *Archive) deleteBefore(ctx context.Context, n int64) error {
	for ; a.first < n; a.first++ {
		if err := a.retry(ctx, func() error { return a.store.Delete(ctx, segmentName(a.first)) }); err != nil {
			return err
		}
	}
	return nil
}
