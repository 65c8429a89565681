package limits

import (
	"errors"
	"slices"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// stepsPerDoubling is the number of steps of listAmounts in which an amount doubles.
const stepsPerDoubling = 3

// listAmounts returns round numbers from least, ten for each power of ten, and then most.
func listAmounts(least, most int) (amounts []int) {
	for scale := 1; scale < most; scale *= 10 {
		for _, tenths := range []int{10, 12, 15, 20, 25, 30, 40, 50, 60, 80} {
			if n := scale * tenths / 10; n >= least && n < most {
				amounts = append(amounts, n)
			}
		}
	}
	return append(slices.Compact(amounts), most)
}

// limit is the result of a row in one container.
type limit struct {
	reached int   // the largest amount that was completed
	failed  int   // the amount that got err
	err     error // nil if the row's largest amount was completed
}

// errHang means that a connection has timed out.
var errHang = errors.New("hangs")

// isRefusal reports whether err is a refusal.
func isRefusal(err error) bool { return errors.As(err, new(refusal)) }

// isLimitOfPeer also accepts a kill.
func isLimitOfPeer(err error) bool { return isRefusal(err) || errors.Is(err, testbed.ErrKilled) }

// findLimit doubles the amount until try fails. If isLimit accepts that error, it tries the amounts that the last
// doubling has skipped.
func findLimit(amounts []int, try func(n int) error, isLimit func(error) bool) (l limit) {
	reached, failed := -1, len(amounts) // indexes
	for next := 0; reached+1 < failed; {
		if err := try(amounts[next]); err == nil {
			reached, l.reached = next, amounts[next]
		} else if failed, l.failed, l.err = next, amounts[next], err; !isLimit(err) {
			break
		}
		next = reached + 1
		if l.err == nil {
			next = min(reached+stepsPerDoubling, len(amounts)-1)
		}
	}
	return l
}

// exceedLimit goes on doubling after a refusal, because a larger request may cost more to refuse. It returns l, with
// the first error that is no refusal.
func exceedLimit(l limit, most int, try func(n int) error) limit {
	for n := l.failed; isRefusal(l.err) && n < most; {
		n = min(2*n, most)
		if err := try(n); err != nil && !isRefusal(err) {
			l.failed, l.err = n, err
		}
	}
	return l
}
