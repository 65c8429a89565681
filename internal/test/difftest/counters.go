package difftest

import (
	"regexp"
	"strings"
	"testing"
)

// counted are the fields of INFO that must be the same after the same commands. PINGs are others'
// too, who wait for the store; and how many keys there are a server tells with its next heartbeat.
var counted = regexp.MustCompile(`^(keyspace_(hits|misses)|cmdstat_[^p].*|errorstat_.*):`)

// took is what depends on how fast they were.
var took = regexp.MustCompile(`(usec=\d+,usec_per_call=[\d.]+,|,avg_ttl=\d+)`)

// compareCounters compares what both have counted since CONFIG RESETSTAT.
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
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for line := range strings.Lines(r.text) {
		if counted.MatchString(line) {
			found[took.ReplaceAllString(strings.TrimSpace(line), "")] = true
		}
	}
	return found
}
