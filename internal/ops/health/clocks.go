package health

import (
	"cmp"
	"fmt"
	"slices"
)

// maxSkewMillis is the largest difference between two routers' wall clocks that causes no warning.
const maxSkewMillis = 5000

// Clock is the offset of a router's wall clock from a reference that is the same for all routers.
type Clock struct {
	Router int
	Millis int64
}

// CheckClocks warns if the routers' clocks disagree. It names those that differ most from the median clock.
func (r *Report) CheckClocks(clocks []Clock) {
	if len(clocks) < 2 {
		return
	}
	clocks = slices.SortedFunc(slices.Values(clocks), func(a, b Clock) int { return cmp.Compare(a.Millis, b.Millis) })
	slowest, median, fastest := clocks[0], clocks[(len(clocks)-1)/2], clocks[len(clocks)-1]
	isFast := fastest.Millis-median.Millis > maxSkewMillis
	isSlow := median.Millis-slowest.Millis > maxSkewMillis
	if isFast {
		r.warnOfSkew(fastest, "ahead of", median)
	}
	if isSlow {
		r.warnOfSkew(slowest, "behind", median)
	}
	if !isFast && !isSlow && fastest.Millis-slowest.Millis > maxSkewMillis {
		r.warnOfSkew(fastest, "ahead of", slowest)
	}
}

func (r *Report) warnOfSkew(c Clock, relation string, other Clock) {
	seconds := (max(c.Millis-other.Millis, other.Millis-c.Millis) + 500) / 1000
	amount := Span(seconds) + " " + relation
	say := fmt.Sprintf("The clock of router %d is %s that of router %d", c.Router, amount, other.Router)
	r.Warn(CodeClockSkew, say, "After a restart of all routers, keys can expire early or late by that much. "+
		"Synchronize the clocks, for example with NTP.")
}
