package check

import "fmt"

// checkNoGhost reports values that were never written, or whose write was rejected.
func (r *register) checkNoGhost(final Key) []Finding {
	var findings []Finding
	for _, read := range r.reads {
		if why := r.describeGhost(read.Value); why != "" {
			findings = append(findings, Finding{NoGhost, r.key,
				fmt.Sprintf("a read at %s returned %s, %s", formatTime(read.Return), formatValue(read.Value), why)})
		}
	}
	for _, c := range final.Replicas {
		if why := r.describeGhost(c.Value); why != "" {
			findings = append(findings, Finding{NoGhost, r.key,
				fmt.Sprintf("server %d holds %s, %s", c.Server, formatValue(c.Value), why)})
		}
	}
	return findings
}

// describeGhost explains why a value must not exist, or returns "".
func (r *register) describeGhost(value string) string {
	if value == "" {
		return ""
	}
	if _, ok := r.byID[value]; ok {
		return ""
	}
	if r.failed[value] {
		return "whose write was rejected"
	}
	return "which was never written"
}
