package testbed

import (
	"strings"
	"testing"
)

func TestMetrics(t *testing.T) {
	m, err := readMetrics(strings.NewReader(`# HELP ds_owed_total x
# TYPE ds_owed_total counter
ds_owed_total{server="0"} 3
ds_owed_total{server="1",why="a } b"} 4 1700000000000
ds_buffered_total 1.5e+03
`))
	if err != nil || m[HintsRecorded] != 7 || m[Buffered] != 1500 {
		t.Fatalf("got %v, %v", m, err)
	}
}
