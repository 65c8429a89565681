package kv

import "math"

// Past describes records that a partition no longer needs: tombstones and expired records whose
// writes are settled. A store removes them (Forget in replica.Store).
type Past struct {
	From, Through uint64 // Seq of the versions: From < Seq <= Through
	Expired       int64  // Unix milliseconds: records that had expired by then
}

// Everything is all records, whatever their versions and kinds.
var Everything = Past{Through: math.MaxUint64, Expired: math.MaxInt64}

// Has reports whether the record is among them.
func (p Past) Has(h Head) bool {
	return h.Exists() && p.From < h.Version.Seq && h.Version.Seq <= p.Through && (!h.LiveAt(p.Expired) || p == Everything)
}
