package feed

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/changes"
)

// A promoted standby has the records of a restore point, under the same stored databases and page IDs, and its
// versions are above those of that point. So its feed can continue the archive as it would after a failover: the
// promotion creates a hold, and the first catch-up starts there.
//
//  1. Cuts repeat the former owner's flushes until the store has its own. Otherwise the flush of the standby's
//     reload hides all archived records.
//  2. The store's expiry time is not before that of the point. Otherwise the archive revives a collection that the
//     standby has dropped as expired, and whose pages it then collects.
//  3. Both stores have about the same offset from the wall clock. Otherwise a cut misdates the archived expiries.
//  4. The point has no damaged record. The standby lacks that key, so no write would ever replace it.
//
// If a rule does not hold, the feed begins with a base.

// inherited is the journal row with the flushes of the archive's former owner. It is encoded as its numbers,
// little-endian, and applies while its hold lasts.
type inherited struct {
	hold    uint64   // see holdRow.ID
	flushes []uint64 // by stored database
}

// Inherit is called at the promotion of a standby that has exactly the restore point.
func (f *Feed) Inherit(point *changes.Cut) {
	var p position
	isWhole := decode(point.Position, &p) && p.Damaged.empty()
	skew := point.WallOffset - f.Env().WallOffset
	sharesClock := point.Time <= f.Time.Expiry && max(skew, -skew) < step.LeapMillis
	if !isWhole || !sharesClock || point.Last >= f.Hints.Versions.Last || len(point.Databases) > len(f.Hints.Flushes) {
		return
	}
	f.inherited = inherited{hold: f.createHold().Hold}
	for _, d := range point.Databases {
		f.inherited.flushes = append(f.inherited.flushes, d.Flushed)
	}
	f.Journal.Put(rows.InheritedKey, encode(append([]uint64{f.inherited.hold}, f.inherited.flushes...)))
}

// RestoreInherited loads the row rows.InheritedKey at startup, and reports whether it is valid.
func (f *Feed) RestoreInherited(row []byte) bool {
	numbers := make([]uint64, len(row)/binary.Size(uint64(0)))
	if len(numbers) == 0 || !decode(row, numbers) {
		return false
	}
	f.inherited = inherited{hold: numbers[0], flushes: numbers[1:]}
	return true
}

func (f *Feed) hasInherited() bool { return f.hold.ID != 0 && f.hold.ID == f.inherited.hold }

// FindInheritedPosition returns the position from which a reader continues the archive after the restore point of
// the promotion, or nil.
func (f *Feed) FindInheritedPosition() []byte {
	if !f.hasInherited() {
		return nil
	}
	return encode(&position{Store: f.Config.Cluster, Hold: f.hold.ID, Since: f.hold.ID, HasBase: true})
}

// ListFlushes returns changes.Database.Flushed of each stored database, for the archive (rule 1).
func (f *Feed) ListFlushes() []uint64 {
	flushes := make([]uint64, len(f.Hints.Flushes))
	if f.hasInherited() {
		copy(flushes, f.inherited.flushes)
	}
	for db, flush := range f.Hints.Flushes {
		if !f.hasInherited() || flush.Version.Seq > f.inherited.hold {
			flushes[db] = flush.Version.Seq
		}
	}
	return flushes
}

// HasSuspects reports whether the reader has yet to get the outcome of suspect versions.
func (f *Feed) HasSuspects() bool { return f.stream != nil && !f.stream.Suspect.empty() }

// HasAllVersions reports whether a restore point is the store's own, and has every version that the store has or
// may yet find on a server.
func (f *Feed) HasAllVersions(point *changes.Cut) bool {
	var p position
	isOwn := decode(point.Position, &p) && p.Store == f.Config.Cluster && f.hold.covers(&p)
	return isOwn && p.HasBase && p.Since == f.Hints.Versions.Last && p.Suspect.empty() && p.Damaged.empty()
}
