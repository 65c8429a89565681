package check

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/test/history"
)

// checkNoLoss reports acknowledged writes that began after every write of a replica's final value had
// returned. Only data loss can have undone them.
func (r *register) checkNoLoss(final Key) []Finding {
	newest := r.newestAcknowledged()
	if newest == nil {
		return nil
	}
	var findings []Finding
	for _, c := range final.Replicas {
		if r.latestWriteTime(c.Value) >= newest.Invoke {
			continue
		}
		findings = append(findings, Finding{NoLoss, r.key, fmt.Sprintf(
			"server %d holds %s, older than the acknowledged %s of %s at %s",
			c.Server, formatValue(c.Value), newest.Kind, formatValue(newest.Value), formatTime(newest.Invoke))})
	}
	if len(final.Replicas) == 0 {
		findings = append(findings, Finding{NoLoss, r.key, "an acknowledged key has no replica in the final state"})
	}
	return findings
}

// newestAcknowledged returns the acknowledged write that began last, or nil.
func (r *register) newestAcknowledged() *history.Operation {
	var newest *history.Operation
	for i := range r.writes {
		w := &r.writes[i]
		if w.Outcome == history.OK && (newest == nil || w.Invoke > newest.Invoke) {
			newest = w
		}
	}
	return newest
}

// latestWriteTime returns the latest time at which a write of value may have taken effect. It returns -1 if
// there is no such write, which stands for the empty state before the run.
func (r *register) latestWriteTime(value string) int64 {
	last := int64(-1)
	for i := range r.writes {
		if r.writes[i].Value == value {
			last = max(last, r.writes[i].Return)
		}
	}
	return last
}

func formatValue(value string) string {
	if value == "" {
		return "nothing"
	}
	return fmt.Sprintf("%.60q", value)
}

// formatTime formats a history timestamp in seconds.
func formatTime(ns int64) string { return fmt.Sprintf("%.3f s", float64(ns)/1e9) }
