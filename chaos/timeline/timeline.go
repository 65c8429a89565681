package timeline

import (
	"sort"
	"sync"
	"time"
)

// Band is an outage of one service. Times are nanoseconds on the history's clock.
type Band struct {
	Service string `json:"service"`
	Action  string `json:"action"` // the injected fault
	From    int64  `json:"from_ns"`
	Mended  int64  `json:"mended_ns"` // the fault was healed and recovery began
	To      int64  `json:"to_ns"`     // the store reported the service in sync
}

// Sample is the state that the store reported at one time.
type Sample struct {
	At       int64 `json:"at_ns"`
	Known    bool  `json:"known"` // the router responded
	Owed     int64 `json:"owed"`  // pending hints
	Buffered int64 `json:"buffered"`
	Early    int64 `json:"early"` // corrections so far
	Late     int64 `json:"late"`
}

// Timeline collects outages and samples. It is safe for concurrent use.
type Timeline struct {
	now func() int64

	mu struct {
		sync.Mutex
		open    map[string]*Band
		bands   []Band
		samples []Sample
	}
}

// New returns a timeline that uses the given clock.
func New(now func() int64) *Timeline {
	t := &Timeline{now: now}
	t.mu.open = map[string]*Band{}
	return t
}

// BeginFault records the start of an outage. Call it before injecting the fault.
func (t *Timeline) BeginFault(service, action string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closeLocked(service) // the service may not have recovered from the previous fault
	t.mu.open[service] = &Band{Service: service, Action: action, From: t.now()}
}

// HealFault records that a service's fault was healed.
func (t *Timeline) HealFault(service string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b := t.mu.open[service]; b != nil {
		b.Mended = t.now()
	}
}

// Broken returns the services that have not recovered.
func (t *Timeline) Broken() map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	broken := map[string]bool{}
	for service := range t.mu.open {
		broken[service] = true
	}
	return broken
}

// statusLag is how long the store may still report a server's state from before the fault.
const statusLag = int64(time.Second)

// Add records a sample, and ends the outages of healed services that are in sync.
func (t *Timeline) Add(s Sample, inSync []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.At = t.now()
	t.mu.samples = append(t.mu.samples, s)
	for _, service := range inSync {
		if b := t.mu.open[service]; b != nil && b.Mended > 0 && s.At > b.Mended+statusLag {
			t.closeLocked(service)
		}
	}
}

// End ends all open outages.
func (t *Timeline) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for service := range t.mu.open {
		t.closeLocked(service)
	}
	sort.Slice(t.mu.bands, func(i, j int) bool { return t.mu.bands[i].From < t.mu.bands[j].From })
}

func (t *Timeline) closeLocked(service string) {
	b := t.mu.open[service]
	if b == nil {
		return
	}
	b.To = t.now()
	if b.Mended == 0 {
		b.Mended = b.To
	}
	t.mu.bands = append(t.mu.bands, *b)
	delete(t.mu.open, service)
}

// Bands returns the completed outages. After End, they are sorted by start time.
func (t *Timeline) Bands() []Band {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]Band(nil), t.mu.bands...)
}

// Samples returns the samples in order.
func (t *Timeline) Samples() []Sample {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]Sample(nil), t.mu.samples...)
}
