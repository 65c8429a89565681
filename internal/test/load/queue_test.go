package load

import (
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
)

func TestQueueAccountsForEveryJob(t *testing.T) {
	for _, c := range []struct {
		name                string
		job                 job
		waiting, processing string
		want                check.Rule
	}{
		{"waiting", job{push: history.OK}, "j", "", ""},
		{"done", job{push: history.OK, deliveries: 1, removed: 1}, "", "", ""},
		{"moved without a reply", job{push: history.OK}, "", "j", ""},
		{"acknowledged without a reply", job{push: history.OK, deliveries: 1, maybeGone: true}, "", "", ""},
		{"pushed without a reply", job{push: history.Unknown}, "", "", ""},
		{"lost", job{push: history.OK}, "", "", check.NoLoss},
		{"lost after its move", job{push: history.Unknown, deliveries: 1, missed: true}, "", "", check.NoLoss},
		{"in both lists", job{push: history.OK}, "j", "j", check.Fresh},
		{"back after its acknowledgement", job{push: history.OK, deliveries: 1, removed: 1}, "", "j", check.Fresh},
		{"back after its move", job{push: history.OK, deliveries: 1}, "j", "", check.Fresh},
		{"refused", job{push: history.Failed}, "j", "", check.NoGhost},
		{"foreign", job{push: history.OK}, "j other", "", check.NoGhost},
	} {
		c.job.sent = true
		q := Queue{jobs: map[string]*job{"j": &c.job}}
		var got check.Rule
		findings := q.account(strings.Fields(c.waiting), strings.Fields(c.processing))
		for _, f := range findings {
			got += f.Rule
		}
		if got != c.want {
			t.Errorf("%s: %v, want %q", c.name, findings, c.want)
		}
	}
}
