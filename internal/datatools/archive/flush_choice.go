package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
)

// These limit the flushes that FindFlush compares with the latest one.
const (
	flushWindow        = 24 * time.Hour
	maxComparedFlushes = 2000
)

// FlushChoice is the result of FindFlush.
type FlushChoice struct {
	Flush
	// Pending means that the archive ends just before the flush, and so does not know its databases.
	Pending bool
	// Later has the later flushes that no restore has undone. Clients have written their keys again, or this
	// flush deleted them too.
	Later []Loss
}

// AmbiguousFlushes is the error for several flushes that are not undone, in the order of time.
type AmbiguousFlushes []Loss

func (e AmbiguousFlushes) Error() string {
	return fmt.Sprintf("%d flushes within a day deleted keys that have not come back", len(e))
}

// ListEmptied returns those of the selected databases that the flush has emptied. In both, none means all.
// The flush must affect a selected database.
func (f Flush) ListEmptied(selected []int) (databases []int) {
	if f.Databases == nil {
		return selected
	}
	for _, db := range f.Databases {
		if len(selected) == 0 || slices.Contains(selected, int(db)) {
			databases = append(databases, int(db))
		}
	}
	return databases
}

// FindFlush returns the flush to undo, among those of the day up to the latest. It returns AmbiguousFlushes
// if keys that another one has deleted would still be missing. Only the keys that pass the filter count.
func (a *Archive) FindFlush(ctx context.Context) (c FlushChoice, err error) {
	if err := a.awaitCut(ctx, time.Now()); err != nil {
		return c, err
	} else if _, err := a.Latest(); err != nil {
		return c, err
	}
	flushes, err := a.listRecentFlushes(ctx)
	if err != nil {
		return c, err
	}
	latest := flushes[len(flushes)-1]
	mayLackFlush := a.Behind && latest.Before != a.newest.Point
	c.Flush = latest
	if len(flushes) > 1 || mayLackFlush {
		c, err = a.compareFlushes(ctx, flushes, mayLackFlush)
	}
	c.Pending = a.newest.BeforeFlush && c.Before == latest.Before
	return c, err
}

func (a *Archive) compareFlushes(ctx context.Context, flushes []Flush, mayLackFlush bool) (c FlushChoice, err error) {
	known := len(flushes)
	if mayLackFlush {
		flushes = append(flushes, Flush{Before: a.newest.Point}) // to see whether it would be chosen
	}
	t := a.newLossTracker(ctx)
	defer t.close()
	if err := t.track(flushes); err != nil {
		return c, fmt.Errorf("the recent flushes can't be compared, so choose one from dsctl archive list, with --at and --missing: %w", err)
	}
	chosen := chooseLoss(t.losses)
	if chosen == known {
		return c, fmt.Errorf("the archive is behind the store, so it may lack the flush. With --missing, "+
			"choose --at %s, its newest point, or --at %s, before its latest flush", a.newest.Point, flushes[known-1].Before)
	}
	t.losses = t.losses[:known]
	if !t.coversOthers(chosen) {
		return c, AmbiguousFlushes(slices.DeleteFunc(t.losses, func(l Loss) bool { return !l.isOpen() }))
	}
	later := slices.DeleteFunc(t.losses[chosen+1:], Loss.isRestored)
	return FlushChoice{Flush: flushes[chosen], Later: later}, nil
}

// chooseLoss returns the index of the likeliest accident. Further flushes often follow one, so it is the last
// open flush that deleted at least half as much as the largest, or else the last that deleted anything.
func chooseLoss(losses []Loss) int {
	var largest int64
	for _, l := range losses {
		if l.isOpen() {
			largest = max(largest, l.items)
		}
	}
	allUndone := largest == 0
	for i, l := range slices.Backward(losses) {
		if l.isOpen() && 2*l.items >= largest || allUndone && l.Keys > 0 {
			return i
		}
	}
	return len(losses) - 1
}

// ListSwappedIn returns the selected databases that a flush has emptied, and that SWAPDB has since replaced
// with one that it has spared. Undoing the flush would write among those keys.
func (a *Archive) ListSwappedIn(ctx context.Context, f Flush) (databases []kv.DB, err error) {
	before, err := a.readHeader(ctx, f.Before.Segment)
	if err != nil {
		return nil, err
	}
	emptied, selected := f.ListEmptied(nil), a.Filter.Databases
	for stored := range max(len(before.Swapped), len(a.newest.Swapped)) {
		then, now := int(before.findVisible(stored)), int(a.newest.findVisible(stored))
		if slices.Contains(emptied, now) && !slices.Contains(emptied, then) && (len(selected) == 0 || slices.Contains(selected, now)) {
			databases = append(databases, kv.DB(now))
		}
	}
	return databases, nil
}

// listRecentFlushes returns the flushes to compare in the order of time. Those in one gap count as one.
func (a *Archive) listRecentFlushes(ctx context.Context) (flushes []Flush, err error) {
	oldest, err := a.findOldest(ctx)
	if err != nil {
		return nil, err
	}
	err = a.visitFlushes(ctx, oldest, func(f Flush) bool {
		n := len(flushes)
		switch {
		case n > 0 && flushes[0].Before.Time().Sub(f.Before.Time()) > flushWindow:
			return false
		case !f.affects(a.Filter.Databases):
		case n > 0 && flushes[n-1].Before == f.Before:
			flushes[n-1].Databases = uniteDatabases(flushes[n-1].Databases, f.Databases)
		default:
			flushes = append(flushes, f)
		}
		return len(flushes) <= maxComparedFlushes
	})
	if len(flushes) > maxComparedFlushes {
		return nil, fmt.Errorf("the archive has more than %d flushes within a day: narrow the choice with --db, "+
			"or choose one from dsctl archive list, with --at and --missing", maxComparedFlushes)
	}
	if err == nil && flushes == nil {
		what := "flush"
		if len(a.Filter.Databases) > 0 {
			what += " of the selected databases"
		}
		err = fmt.Errorf("%w before a flush: the archive has no %s from %s to %s. If the flush was later, restore the newest point with --missing",
			ErrNoPoint, what, oldest, a.newest.Point)
	}
	slices.Reverse(flushes)
	return flushes, err
}

// uniteDatabases returns the union of two lists, in which none means all.
func uniteDatabases(a, b []kv.DB) []kv.DB {
	if a == nil || b == nil {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// affects reports whether one of the databases was flushed. None means all.
func (f Flush) affects(databases []int) bool {
	isListed := func(db kv.DB) bool { return slices.Contains(databases, int(db)) }
	return len(databases) == 0 || f.Databases == nil || slices.ContainsFunc(f.Databases, isListed)
}
