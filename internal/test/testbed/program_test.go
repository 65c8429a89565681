package testbed

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestProgramDoesNotInheritGOGC(t *testing.T) {
	t.Setenv("GOGC", "400")
	for want, env := range map[string][]string{"[]": nil, "[50]": {"GOGC=50"}} {
		p := Program{Name: "sh", Binary: "sh", Args: []string{"-c", `echo "[$GOGC]"`}, Env: env}
		require.NoError(t, p.Start())
		<-p.exited
		require.Equal(t, p.Tail(1), want)
	}
}

func TestCloseWaitsForOrphans(t *testing.T) {
	file := filepath.Join(t.TempDir(), "late")
	p := Program{Name: "sh", Binary: "sh", Args: []string{"-c", `(sleep 0.2; : >"$0") >/dev/null 2>&1 &`, file}}
	require.NoError(t, p.Start())
	<-p.exited
	p.Close()
	require.Success(t)(os.Stat(file))
}
