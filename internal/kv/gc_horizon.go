package kv

import "math"

// GCHorizon describes records that a partition no longer needs: tombstones and expired records whose
// writes are settled. A store removes them (Forget in replica.Store).
type GCHorizon struct {
	From, Through uint64 // Seq of the versions: From < Seq <= Through
	Expired       int64  // Unix milliseconds: records that had expired by then
}

// Everything is all records, whatever their versions and kinds.
var Everything = GCHorizon{Through: math.MaxUint64, Expired: math.MaxInt64}

// Has reports whether the record is among them.
func (p GCHorizon) Has(h Head) bool {
	return h.Exists() && p.From < h.Version.Seq && h.Version.Seq <= p.Through && (!h.LiveAt(p.Expired) || p == Everything)
}
