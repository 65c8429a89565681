package rediscompat

import (
	"os"
	"sync"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// binaryDir is where the first test that needs the binaries builds them for all.
var binaryDir string

var buildOnce = sync.OnceValues(func() (_ testbed.Binaries, err error) {
	if binaryDir, err = os.MkdirTemp("", "binaries"); err != nil {
		return testbed.Binaries{}, err
	}
	return testbed.Build(binaryDir, false)
})

func buildBinaries(t *testing.T) testbed.Binaries {
	binaries, err := buildOnce()
	require.NoError(t, err)
	return binaries
}

func TestMain(m *testing.M) {
	defer func() { os.RemoveAll(binaryDir) }()
	m.Run()
}
