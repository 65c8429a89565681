package archive

import (
	"context"
	"errors"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
)

// Verified is the result of Verify.
type Verified struct {
	Period
	Points    int64        `json:"points"`
	Keys      int64        `json:"keys"` // at the newest point, as are the libraries
	Libraries int          `json:"functions"`
	Damaged   []DamagedKey `json:"damaged,omitempty"` // at the point DamagedAt, the latest that has any
	DamagedAt Mark         `json:"damaged_at,omitzero"`
}

// Verify checks every segment that the restore points since a time need. It also reads all keys at the first
// point of each base, and at the newest point.
func (a *Archive) Verify(ctx context.Context, since time.Time) (v Verified, err error) {
	err = a.Walk(ctx, since, func(p *Point) error {
		if v.To, v.Points = p.Mark, v.Points+1; v.Points == 1 {
			v.From = p.Mark
		}
		if p.Mark != p.header.Base.End && p.Mark != a.newest.Point {
			return nil
		}
		return v.readKeys(p)
	})
	if first := a.first; errors.Is(err, ErrMissing) && a.findEnds(ctx) == nil && a.first > first {
		return a.Verify(ctx, since) // retention has deleted the oldest base meanwhile
	}
	return v, err
}

func (v *Verified) readKeys(p *Point) error {
	v.Keys, v.Libraries = 0, len(p.libraries)
	return p.visitRecords(p.image.scan(0, lastDatabase, nil), func(r *record) error {
		key, err := p.convert(r)
		if err != nil || !dump.DefinesIndexes(key) {
			v.Keys++
		}
		if err == nil && key.Type != kv.TypeString {
			err = key.Members(func(*dump.Member) error { return nil })
		}
		if damaged, ok := errors.AsType[DamagedKey](err); ok {
			if v.DamagedAt != p.Mark {
				v.Damaged, v.DamagedAt = nil, p.Mark
			}
			v.Damaged, err = append(v.Damaged, damaged), nil
		}
		return err
	})
}
