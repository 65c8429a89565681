package testbed

import (
	"testing"
	"time"
)

func TestParseCPUTime(t *testing.T) {
	const stat = "17 (a ) b) S 1 17 17 0 -1 4194560 100 200 0 0 11 22 33 44 20 0 1 0 100 1000 100"
	if got, err := parseCPUTime([]byte(stat)); got != 1100*time.Millisecond || err != nil {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := parseCPUTime([]byte("17 (a) S 1")); err == nil {
		t.Error("a truncated line was accepted")
	}
}
