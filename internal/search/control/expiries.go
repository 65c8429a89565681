package control

import (
	"math"

	"github.com/RoaringBitmap/roaring/v2"
)

const millisPerSecond = 1000

// expiries is a set of times that errs on the early side: it rounds a time down to its second, and keeps it although
// its key is deleted. Each such error costs the store journal writes for a second, while searches arrive.
type expiries struct {
	seconds roaring.Bitmap
}

// add ignores 0, which means never.
func (e *expiries) add(at int64) {
	if at > 0 {
		e.seconds.Add(uint32(min(at/millisPerSecond, math.MaxUint32)))
	}
}

// first returns a lower bound of the times, or 0 if there is none.
func (e *expiries) first() int64 {
	if e.seconds.IsEmpty() {
		return 0
	}
	return max(1, int64(e.seconds.Minimum())*millisPerSecond)
}

// removeThrough removes the seconds that have ended at now.
func (e *expiries) removeThrough(now int64) {
	e.seconds.RemoveRange(0, uint64(min((now+1)/millisPerSecond, math.MaxUint32)))
}
