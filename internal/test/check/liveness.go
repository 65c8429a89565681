package check

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/distributedstorage/ds/internal/test/history"
)

// Span is an interval on the history's clock.
type Span struct{ From, To int64 }

// Outage is an interval in which a server or the router was not expected to respond.
type Outage struct {
	Span
	Server int // -1 for the router
	Action string
}

// Liveness holds the inputs of the LIVE rule.
type Liveness struct {
	Outages   []Outage
	Placement map[string][]int // servers by key; other keys are not checked
	Bound     time.Duration    // maximum latency for a key whose servers are all healthy
	Stalls    []Span           // stalls of the clients' machine, during which no reply could be observed
}

// Class summarizes the operations that ran under the same fault condition.
type Class struct {
	Name   string  `json:"class"`
	Count  int     `json:"operations"`
	Failed int     `json:"failed"`
	P50    float64 `json:"p50_ms"` // of successful operations
	P99    float64 `json:"p99_ms"`
	Max    float64 `json:"max_ms"`
}

// The classes, by the components that were faulty during an operation.
const (
	Calm       = "calm"        // nothing
	Healthy    = "healthy"     // only servers that do not hold the key
	Degraded   = "degraded"    // some of the key's servers
	Gone       = "gone"        // all of them
	Routerless = "router down" // the router
)

var classes = []string{Calm, Healthy, Degraded, Gone, Routerless}

// Check classifies the operations. It reports those that failed or exceeded the bound although all servers
// of their key were healthy.
func (l Liveness) Check(ops []history.Operation) ([]Class, []Finding) {
	sorted := map[string]*sample{}
	for _, name := range classes {
		sorted[name] = &sample{}
	}
	var findings []Finding
	for _, op := range ops {
		copies, ok := l.Placement[op.Key]
		if !ok {
			continue
		}
		class := l.class(op, copies)
		sorted[class].add(op)
		if class != Healthy {
			continue
		}
		if why := l.describeViolation(op); why != "" {
			findings = append(findings, Finding{Live, op.Key, why})
		}
	}
	var list []Class
	for _, name := range classes {
		if s := sorted[name]; s.count > 0 {
			list = append(list, s.class(name))
		}
	}
	sortFindings(findings)
	return list, findings
}

func (l Liveness) class(op history.Operation, copies []int) string {
	broken := map[int]bool{}
	for _, o := range l.Outages {
		if o.overlaps(op) {
			broken[o.Server] = true
		}
	}
	away := 0
	for _, c := range copies {
		if broken[c] {
			away++
		}
	}
	switch {
	case broken[-1]:
		return Routerless
	case len(broken) == 0:
		return Calm
	case away == 0:
		return Healthy
	case away < len(copies):
		return Degraded
	}
	return Gone
}

func (s Span) overlaps(op history.Operation) bool { return op.Invoke < s.To && op.Return > s.From }

// describeViolation explains how an operation violates LIVE, or returns "".
func (l Liveness) describeViolation(op history.Operation) string {
	took := time.Duration(op.Return - op.Invoke)
	allowed := l.Bound + l.stallTime(Span{op.Invoke, op.Return})
	what := fmt.Sprintf("a %s at %s, of a key whose servers were all healthy,", op.Kind, formatTime(op.Invoke))
	if op.Outcome != history.OK {
		return fmt.Sprintf("%s failed with %q", what, op.Fault)
	}
	if took > allowed {
		return fmt.Sprintf("%s took %v, over the limit of %v", what, took.Round(time.Millisecond), allowed)
	}
	return ""
}

// WorstWrites returns the maximum latency of acknowledged writes in milliseconds, by the fault injected
// into one of the key's servers. Only writes in progress within soon of the fault's start count.
func (l Liveness) WorstWrites(ops []history.Operation, soon time.Duration) map[string]float64 {
	worst := map[string]float64{}
	for _, op := range ops {
		if op.Kind == history.Read || op.Outcome != history.OK {
			continue
		}
		for _, server := range l.Placement[op.Key] {
			for _, o := range l.Outages {
				if o.Server == server && (Span{o.From, o.From + int64(soon)}).overlaps(op) {
					worst[o.Action] = max(worst[o.Action], milliseconds(op))
				}
			}
		}
	}
	return worst
}

// LongestGap returns the longest interval without a successful reply. Machine stalls are
// subtracted. If no operation succeeded, the time from the first call to the last is one such interval.
func (l Liveness) LongestGap(ops []history.Operation) (longest time.Duration) {
	var answered []int64
	for _, op := range ops {
		if op.Outcome == history.OK {
			answered = append(answered, op.Return)
		}
	}
	if len(answered) == 0 && len(ops) > 0 {
		byInvoke := func(a, b history.Operation) int { return cmp.Compare(a.Invoke, b.Invoke) }
		answered = []int64{slices.MinFunc(ops, byInvoke).Invoke, slices.MaxFunc(ops, byInvoke).Invoke}
	}
	slices.Sort(answered)
	for i := 1; i < len(answered); i++ {
		gap := Span{answered[i-1], answered[i]}
		longest = max(longest, time.Duration(gap.To-gap.From)-l.stallTime(gap))
	}
	return longest
}

// stallTime returns how long the machine was stalled during an interval.
func (l Liveness) stallTime(in Span) (sum time.Duration) {
	for _, s := range l.Stalls {
		sum += time.Duration(max(0, min(s.To, in.To)-max(s.From, in.From)))
	}
	return sum
}

func milliseconds(op history.Operation) float64 { return float64(op.Return-op.Invoke) / 1e6 }

// sample collects the latencies of a class.
type sample struct {
	count, failed int
	answered      []float64 // milliseconds
}

func (s *sample) add(op history.Operation) {
	s.count++
	if op.Outcome != history.OK {
		s.failed++
		return
	}
	s.answered = append(s.answered, milliseconds(op))
}

func (s *sample) class(name string) Class {
	sort.Float64s(s.answered)
	c := Class{Name: name, Count: s.count, Failed: s.failed}
	if n := len(s.answered); n > 0 {
		c.P50, c.P99, c.Max = s.answered[n/2], s.answered[n*99/100], s.answered[n-1]
	}
	return c
}
