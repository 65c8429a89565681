package sim

import (
	"cmp"
	"maps"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/follow"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

// Point is a restore point of an Archive. Later changes of the archive do not affect it.
type Point struct {
	*changes.Cut
	Segments []Segment // up to its cut
	Image    Image
}

// NewestPoint returns the restore point of the last segment, or nil if that is none.
func (a *Archive) NewestPoint() *Point {
	n := len(a.Segments)
	if n == 0 || a.Segments[n-1].Flags&changes.Complete == 0 {
		return nil
	}
	return &Point{Cut: a.Segments[n-1].Cut, Segments: a.Segments[:n:n], Image: maps.Clone(a.Image)}
}

// Reopen returns an archive that ends with the point, as the next owner finds it.
func (p *Point) Reopen() *Archive { return &Archive{Segments: p.Segments, Image: maps.Clone(p.Image)} }

// BeginsHistory reports whether a segment begins a base that does not continue the earlier restore points.
func (s Segment) BeginsHistory() bool {
	return s.Flags&(changes.BeginsBase|changes.Complete) == changes.BeginsBase
}

// BeginsAnew reports whether the base in progress begins a history.
func (a *Archive) BeginsAnew() bool {
	if a.NextBase == nil {
		return false
	}
	for _, s := range slices.Backward(a.Segments) {
		if s.Flags&changes.BeginsBase != 0 {
			return s.BeginsHistory()
		}
	}
	return false
}

// Continues reports whether the segments after an earlier point have all changes since then.
func (p *Point) Continues(earlier *Point) bool {
	n := len(earlier.Segments)
	return n <= len(p.Segments) && p.Segments[n-1].Cut == earlier.Cut && !slices.ContainsFunc(p.Segments[n:], Segment.BeginsHistory)
}

// ListChanges returns the newest record of each key and page since a point that p continues. If from is nil, it
// returns all records.
func (p *Point) ListChanges(from *Point) []*Archived {
	image := p.Image
	if from != nil {
		image = Image{}
		for _, s := range p.Segments[len(from.Segments):] {
			image.merge(s.Records)
		}
	}
	return slices.SortedFunc(maps.Values(image), func(a, b *Archived) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), slices.Compare(a.Key, b.Key))
	})
}

// hasValueSince reports whether the segments after an earlier point have a whole record for the key of r.
func (p *Point) hasValueSince(from *Point, r *Archived) bool {
	isWhole := func(o *Archived) bool { return !o.Renewal && o.DB == r.DB && slices.Equal(o.Key, r.Key) }
	return slices.ContainsFunc(p.Segments[len(from.Segments):], func(s Segment) bool { return slices.ContainsFunc(s.Records, isWhole) })
}

// Batch is the requests that move a standby to a restore point, in stages. An applier sends a stage once all
// requests of the previous one have succeeded.
type Batch [][]step.Input

// BeginBatch returns the first request of a batch, for a standby in the given state that has the point from. If that
// is nil, the batch reloads the standby.
func (p *Point) BeginBatch(state *status.Standby, from *Point) step.Input {
	row := status.RoleRow{Role: status.Applying}
	if from != nil {
		row.PointAt, row.Place = state.PointAt, state.Place
	}
	return step.SetRole(row, follow.Epoch(p.Last))
}

// PlanBatch returns the rest of that batch. state must be the reply to the first request, because an earlier
// applier's swap may have ended meanwhile. place identifies p in the standby's journal.
func (p *Point) PlanBatch(state *status.Standby, from *Point, place []byte) (Batch, error) {
	var batch Batch
	var flushes []uint64
	if from != nil {
		flushes = follow.ListFlushes(from.Cut)
	}
	actions, err := follow.Prepare(p.Cut, state.Visible, flushes)
	if err != nil {
		return nil, err
	}
	for _, a := range actions {
		batch = append(batch, []step.Input{a.Input()})
	}
	var records []step.Input
	for _, r := range p.ListChanges(from) {
		record := r.Record
		record.Renewal = r.Renewal && from != nil && !p.hasValueSince(from, r)
		a, needed := follow.ForRecord(p.Cut, &record)
		if !needed {
			continue
		}
		a.Value = r.Value
		if err := a.Validate(); err != nil {
			return nil, err
		}
		records = append(records, a.Input())
	}
	end := status.RoleRow{Role: status.AtPoint, PointAt: max(1, p.Time+p.WallOffset), Place: place}
	return append(batch, records, []step.Input{step.SetRole(end, follow.Epoch(p.Last))}), nil
}

// StandbyRequest returns step.StandbyShow or step.StandbyClaim.
func StandbyRequest(action int64) step.Input {
	in := step.Input{Kind: step.InRequest, Op: step.OpStandby}
	in.N = action
	return in
}
