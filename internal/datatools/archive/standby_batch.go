package archive

import (
	"cmp"
	"context"
	"errors"
)

// standbyBatch has the records that move a standby to a later restore point.
type standbyBatch struct {
	point   *Point // nil if there is no such point
	reloads bool   // it has all records, which replace those of the standby
}

var errNewHistory = errors.New("a base does not continue the earlier points")

// loadBatch downloads the batch from a standby's place to the newest restore point. With a defect, it also returns
// the batch up to the last point before that, unless an interrupted batch has gone further.
func (a *Archive) loadBatch(ctx context.Context, from place) (standbyBatch, error) {
	hasLostEnd := a.newest.Point.Segment < from.Toward // of the archive, after an interrupted batch
	if from.Segment == 0 || hasLostEnd {
		return a.loadWhole(ctx)
	}
	p, reached, err := a.loadChanges(ctx, from, a.newest.Point.Segment)
	switch {
	case errors.Is(err, errNewHistory):
		return a.loadWhole(ctx)
	case !IsDefect(err):
		return standbyBatch{point: p}, err
	case reached.Segment < a.newest.Base.First-1: // the newest base needs no such segment, so retention may have deleted it
		return a.loadWhole(ctx)
	case reached.Point.Segment > from.Segment && reached.Point.Segment >= from.Toward:
		p, _, _ = a.loadChanges(ctx, from, reached.Point.Segment)
	}
	return standbyBatch{point: p}, err
}

func (a *Archive) loadWhole(ctx context.Context) (standbyBatch, error) {
	p, err := a.Load(ctx, a.newest.Point)
	return standbyBatch{point: p, reloads: true}, err
}

// loadChanges returns the newest record of each key in the segments after a place, or nil. It also returns the last
// header that it has reached. A base without a point before it follows a gap, whose deletions the archive lacks, or a
// new owner that could not continue.
func (a *Archive) loadChanges(ctx context.Context, from place, to int64) (p *Point, reached *header, err error) {
	p = a.newPoint(ctx)
	p.Mark, p.header = from.Mark, &header{Mark: from.Mark, sum: from.Sum}
	first := from.Segment + 1
	if first > to { // a former primary has that point, but not yet as a standby
		first, p.header = to, nil
	}
	err = a.visitSegments(ctx, first, to, func(d *download) error {
		if d.NextBase.First == d.Segment+1 && !d.isPoint() {
			return errNewHistory
		}
		return nameDefect(d.Segment, p.apply(d))
	})
	if err != nil {
		_ = p.Close()
		return nil, cmp.Or(p.header, &header{Mark: from.Mark}), err
	}
	return p, p.header, nil
}
