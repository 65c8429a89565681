package oracle

import (
	"math"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// A value expires at 500, a read fails, and a restart sets expiry time back to 300. The value may be gone
// only if it had expired when the read failed.
func TestFailedReadRemovesOnlyExpiredValue(t *testing.T) {
	for expiredBy, valid := range map[int64]bool{0: false, 499: false, 500: true} {
		get := step.Input{Cmd: command.Get}
		h := History{MaxValue: 10, Calls: []*Call{
			{In: step.Input{Cmd: command.Set, Args: command.Args{Value: []byte("v."), Flags: command.PX, N: 400}}, Began: 1, Ended: 2, Low: 100, High: 100, Code: command.OK},
			{In: get, Began: 3, Ended: math.MaxInt64, Low: 200, High: math.MaxInt64, Unknown: true, ExpiredBy: expiredBy},
			{In: get, Began: 4, Ended: 5, Low: 300, High: 300, Code: command.Nil},
		}}
		if err := h.checkRegister(0, 0); (err == nil) != valid {
			t.Errorf("the read fails at %d: %v", expiredBy, err)
		}
	}
}
