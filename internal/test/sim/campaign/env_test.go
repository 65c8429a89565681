package campaign

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// A checker that gives up must not make an earlier failure inconclusive.
func TestInconclusiveCheckKeepsEarlierFailure(t *testing.T) {
	for _, failedBefore := range []bool{false, true} {
		var e env
		if failedBefore {
			e.failf("ASSERTED", "", "a real failure")
		}
		e.failHistory("ONESTEP", "", oracle.ErrTooHard)
		if f := e.out.Failure; f.Inconclusive == failedBefore {
			t.Errorf("%s: Inconclusive is %t", f.Promise, f.Inconclusive)
		}
	}
}
