package kv

import (
	"reflect"
	"testing"
)

func TestEmptiedMapKeepsNoLargeCopy(t *testing.T) {
	for _, entries := range []int{minRebuiltPeak, 2 * minRebuiltPeak, 30_000, 500_000} {
		m, peak := map[int]bool{}, MapPeak(0)
		for i := range entries {
			m[i] = true
		}
		kept, copied := entries, 0
		for i := range entries {
			before := reflect.ValueOf(m).UnsafePointer()
			DeleteEntry(&m, &peak, i)
			if reflect.ValueOf(m).UnsafePointer() != before {
				kept, copied = len(m), copied+len(m)
			}
		}
		if kept > minRebuiltPeak/sparseShare || copied > entries/2 {
			t.Errorf("%d entries: the last copy has room for %d, and %d were copied", entries, kept, copied)
		}
	}
}
