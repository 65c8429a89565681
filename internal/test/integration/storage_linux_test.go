package integration

import (
	"os"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

func TestStatusNamesTheServerOnATemporaryVolume(t *testing.T) {
	t.Parallel()
	const tmpfs = "/dev/shm"
	if hostfs.FindMount(tmpfs).Lifetime != hostfs.InMemory || hostfs.FindMount(t.TempDir()).Lifetime == hostfs.InMemory {
		t.Skip("the test needs a tmpfs at " + tmpfs + ", and none at TMPDIR")
	}
	dir, err := os.MkdirTemp(tmpfs, "ds-test-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := defineStore(t, testbed.Config{Routers: 1})
	s.Servers[1].Dir = dir
	require.NoError(t, s.StartInSync(s.ctx))
	report := s.awaitReport("the store is healthy", func(r *health.Report) bool { return r.Level == health.Good })
	if !slices.ContainsFunc(report.Warnings, func(p health.Problem) bool {
		return p.Code == health.CodeDataTemporary && p.Say == "The data is only in memory on server 1"
	}) {
		t.Errorf("the warnings are %v", report.Warnings)
	}
}
