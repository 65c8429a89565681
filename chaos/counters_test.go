package main

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

func TestCountersOutliveTheRouter(t *testing.T) {
	c := &counters{}
	c.mu.sum, c.mu.last = map[string]float64{}, testbed.Metrics{testbed.HintsRecorded: 100, testbed.Buffered: 1}
	for _, owed := range []float64{105, 109, 2, 3} { // dies between 109 and 2
		c.addLocked(testbed.Metrics{testbed.HintsRecorded: owed, testbed.Buffered: 1})
	}
	if c.total(testbed.HintsRecorded) != 12 || c.total(testbed.Buffered) != 0 || c.total(testbed.EarlyCorrections) != 0 {
		t.Fatal(c.total(testbed.HintsRecorded), c.total(testbed.Buffered))
	}
}
