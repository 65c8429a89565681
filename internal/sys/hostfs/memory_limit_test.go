package hostfs

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOrderOfMemoryLimits(t *testing.T) {
	fixed := func(bytes int64) func() int64 { return func() int64 { return bytes } }
	for _, c := range []struct {
		declared, cgroup, task, machine int64
		want                            MemoryLimit
	}{
		{1, 2, 3, 4, MemoryLimit{1, FromSetting}},
		{5, 2, 3, 4, MemoryLimit{2, FromCgroup}},
		{5, 0, 3, 4, MemoryLimit{5, FromSetting}},
		{0, 2, 3, 4, MemoryLimit{2, FromCgroup}},
		{0, 0, 3, 4, MemoryLimit{3, FromECS}},
		{0, 9, 9, 4, MemoryLimit{4, FromMachine}},
		{0, 0, 0, 4, MemoryLimit{4, FromMachine}},
		{0, 0, 0, 0, MemoryLimit{FallbackMemory, FromMachine}},
	} {
		require.Equal(t, limitSources{fixed(c.cgroup), fixed(c.task), fixed(c.machine)}.find(c.declared), c.want)
	}
}

func TestLimitOfAnECSTask(t *testing.T) {
	for reply, want := range map[string]int64{
		`{"Family": "cache", "Limits": {"CPU": 0.25, "Memory": 512}, "Containers": [{"Limits": {"Memory": 0}}]}`: 512 << 20,
		`{"Limits": {"Memory": 4096}}`: 4 << 30, `{"Limits": {"Memory": 122880}}`: 120 << 30,
		`{"Family": "cache"}`: 0, `{"Limits": {"Memory": -1}}`: 0,
	} {
		var requests atomic.Int32
		mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 1 {
				http.Error(w, "{}", http.StatusTooManyRequests)
			} else if r.URL.Path == "/v4/id/task" {
				io.WriteString(w, reply)
			}
		}))
		t.Setenv(ECSVariable, mock.URL+"/v4/id")
		require.Equal(t, askOnce(askECS)(), want)
		mock.Close()
	}
}

func TestSilentAgentOfECSDoesNotBlockTheStart(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer mock.Close()
	t.Setenv(ECSVariable, mock.URL)
	require.Equal(t, askOnce(askECS)(), 0)
}
