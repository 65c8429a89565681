package journal

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/test/leakcheck"
)

// The goroutines of a failed journal stay blocked in the fence. All others must exit.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leakcheck.FailedJournal()...) }
