package health

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestCheckRedelivery(t *testing.T) {
	for enabled, want := range map[bool]string{false: "", true: "Router 1 cannot redeliver jobs"} {
		r := Report{Routers: []Router{{Process: Process{Version: "0.5.0-dev"}}, {Number: 1, Process: Process{Version: "0.4.0-dev"}}}}
		r.AddJobs(enabled, Jobs{})
		r.CheckRedelivery()
		require.Equal(t, r.Say, want)
	}
}
