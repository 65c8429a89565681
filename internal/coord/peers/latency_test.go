package peers

import (
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// TestLags judges servers by how many milliseconds each takes to answer.
func TestLags(t *testing.T) {
	for _, c := range []struct {
		name  string
		took  []int64
		bytes int64 // that the first has sent and taken
		lags  bool  // the first
	}{
		{"a bad link beside a good one", []int64{100, 1}, 20_000, true},
		{"beside two good ones", []int64{100, 1, 1}, 20_000, true},
		{"the good one", []int64{1, 100}, 0, false},
		{"all are slow", []int64{100, 100}, 0, false},
		{"the machine is busy", []int64{100, 30}, 0, false},
		{"most are slow", []int64{100, 100, 1}, 0, false},
		{"two bad ones of four", []int64{100, 100, 1, 1}, 0, true},
		{"another kind of disk", []int64{12, 0}, 0, false},
		{"it carries most", []int64{100, 1}, 2 << 20, false},
		{"alone", []int64{100}, 0, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := Peers{Base: &step.Base{Config: step.DefaultConfig()}, Servers: make([]Server, len(c.took))}
			lags := false
			for range 2 { // the first time some have nobody to be compared with
				p.Time.MonoMillis += p.Config.DeadlineMillis
				for i, took := range c.took {
					p.Servers[i].Lane.answers.count, p.Servers[i].Lane.answers.millis = 10, 10*took
				}
				p.Servers[0].Lane.answers.bytes = c.bytes
				lags, _ = p.lags(&p.Servers[0])
				for i := range p.Servers[1:] {
					p.lags(&p.Servers[1+i])
				}
			}
			if lags != c.lags {
				t.Errorf("the first lags: %v, want %v", lags, c.lags)
			}
		})
	}
}
