//go:build linux

package apps

import (
	"encoding/json"
	"testing"

	"github.com/distributedstorage/ds/internal/command/jobs"
	testload "github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestSidekiqJobsAreProtected checks that the figures of Sidekiq's shape include the cost of redelivery.
func TestSidekiqJobsAreProtected(t *testing.T) {
	key := []byte(SidekiqBacklog)
	pop := new(jobs.Settings).Classify("brpop", key, false)
	for _, size := range []int{payloadBytes, 10_000} {
		job := []byte(makeSidekiqJobs(backlogPrefix+"default", size)())
		require.Equal(t, len(job), size)
		require.Equal(t, jobs.Recognize(pop, "brpop", key, job).Receipt, jobs.BySignOff)

		var envelope struct{ JID string }
		require.NoError(t, json.Unmarshal(job, &envelope))
		require.Equal(t, testload.FindSidekiqID(job), envelope.JID)
	}
	require.Equal(t, jobs.IsSignOff([]byte(testload.SidekiqProcesses)), true)
}
