package check

import "fmt"

// checkConvergence compares the replicas of a key. It returns at most one finding.
func checkConvergence(key string, final Key, copies int) []Finding {
	reason := divergence(final, copies)
	if reason == "" {
		return nil
	}
	return []Finding{{Conv, key, reason}}
}

func divergence(final Key, copies int) string {
	if final.Buffered {
		return "is still in the buffer"
	}
	if len(final.Replicas) != copies {
		return fmt.Sprintf("has %d replicas instead of %d", len(final.Replicas), copies)
	}
	for _, c := range final.Replicas {
		if reason := replicaProblem(c); reason != "" {
			return fmt.Sprintf("server %d %s", c.Server, reason)
		}
	}
	first := final.Replicas[0]
	for _, c := range final.Replicas[1:] {
		if c.Server == first.Server {
			return fmt.Sprintf("server %d is listed twice", c.Server)
		}
		if c.Version != first.Version || c.Kind != first.Kind || c.Checksum != first.Checksum || c.Value != first.Value {
			return fmt.Sprintf("server %d holds %s, server %d holds %s", first.Server, first.show(), c.Server, c.show())
		}
	}
	return ""
}

// replicaProblem describes a defect of a single replica, or returns "".
func replicaProblem(c Replica) string {
	switch {
	case c.Fault != "":
		return "could not be read: " + c.Fault
	case !c.Known:
		return "did not report its version"
	case c.HintPending:
		return "still has a pending hint"
	case (c.Kind == "live") != (c.Value != ""):
		return fmt.Sprintf("reports a %s record, but a read returned %s", c.Kind, formatValue(c.Value))
	}
	return ""
}

func (c Replica) show() string {
	return fmt.Sprintf("%s (%s, version %s, checksum %s)", formatValue(c.Value), c.Kind, c.Version, c.Checksum)
}
