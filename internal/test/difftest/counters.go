package difftest

import (
	"regexp"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// comparedFields matches the INFO fields that must be equal after the same commands. It excludes PING,
// which readiness checks also send, and the key count, which servers report only with their next heartbeat.
var comparedFields = regexp.MustCompile(`^(keyspace_(hits|misses)|cmdstat_[^p].*|errorstat_.*):`)

// timingFields matches the parts of INFO that depend on timing.
var timingFields = regexp.MustCompile(`(usec=\d+,usec_per_call=[\d.]+,|,avg_ttl=\d+)`)

// compareCounters compares both peers' counters since CONFIG RESETSTAT.
func compareCounters(t *testing.T, a, b *peer) {
	t.Helper()
	got, want := counters(t, a), counters(t, b)
	for line := range want {
		if !got[line] {
			t.Errorf("INFO: redis has %s", line)
		}
	}
	for line := range got {
		if !want[line] {
			t.Errorf("INFO: the store has %s", line)
		}
	}
}

func counters(t *testing.T, p *peer) map[string]bool {
	t.Helper()
	r, err := p.call("INFO", "all")
	require.NoError(t, err)
	found := map[string]bool{}
	for line := range strings.Lines(r.text) {
		if comparedFields.MatchString(line) {
			found[timingFields.ReplaceAllString(strings.TrimSpace(line), "")] = true
		}
	}
	return found
}
