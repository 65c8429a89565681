package status

import "encoding/binary"

// ScrubCounts holds a scrub's totals. A value counts once per replica.
type ScrubCounts struct {
	Values, Bytes uint64
	Repaired      uint64 // corrupt values that are intact again
	Unrepaired    uint64 // corrupt values that were still corrupt after the attempt to repair them
}

// Add adds other counts to c.
func (c *ScrubCounts) Add(other ScrubCounts) {
	c.Values += other.Values
	c.Bytes += other.Bytes
	c.Repaired += other.Repaired
	c.Unrepaired += other.Unrepaired
}

// ScrubPass is one scrub of all replicas.
type ScrubPass struct {
	Number            uint64 // rises with each pass that starts; 0: there was none
	Started, Finished int64  // Unix milliseconds; 0: not yet
	ScrubCounts
}

// Scrub is the reply to DS SCRUB.
type Scrub struct {
	Running   bool
	Requested bool      // an operator started Current, so it is not throttled
	Current   ScrubPass // the latest pass that started
	Last      ScrubPass // the latest pass that completed

	// Of a running pass:
	Verified, Copies uint32 // partition replicas verified so far, and in total
	Waits            string // why the pass can't complete now; empty if it can
}

// Unrepaired returns how many values are known to be corrupt. The last pass counts until the next one is complete.
func (s *Scrub) Unrepaired() uint64 { return max(s.Current.Unrepaired, s.Last.Unrepaired) }

// scrubFixed is the part of an encoded Scrub that has a fixed size. The journal stores it, so it must not change.
type scrubFixed struct {
	Running, Requested bool
	Current, Last      ScrubPass
	Verified, Copies   uint32
}

// AppendScrub encodes s.
func AppendScrub(b []byte, s *Scrub) []byte {
	fixed := scrubFixed{s.Running, s.Requested, s.Current, s.Last, s.Verified, s.Copies}
	b, _ = binary.Append(b, binary.LittleEndian, fixed) // it fails only for types without a fixed size
	return append(b, s.Waits...)
}

// DecodeScrub decodes the output of AppendScrub. It returns an error if b is truncated.
func DecodeScrub(b []byte) (Scrub, error) {
	var f scrubFixed
	n, err := binary.Decode(b, binary.LittleEndian, &f)
	if err != nil {
		return Scrub{}, errShort
	}
	return Scrub{f.Running, f.Requested, f.Current, f.Last, f.Verified, f.Copies, string(b[n:])}, nil
}
