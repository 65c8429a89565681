package load

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/test/leakcheck"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leakcheck.ClosedPool()) }
