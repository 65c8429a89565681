package standalone

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

const (
	// A survey's estimate is within 1/surveyError of the truth.
	surveyError = 32
	// The process needs baseBytes, and holds valueCopies of a value on its way to the disk.
	baseBytes, valueCopies = 21 << 20, 2.25
	// It also holds about otherShare of the previous value, or of the command in an append-only file.
	otherShare = 0.75
)

// importNeed is the memory that an import needs.
type importNeed struct {
	geometry   placement.Geometry
	keyBytes   int64 // of one replica of all keys
	valueBytes int64 // of the longest string or member
	otherBytes int64 // see otherShare
}

// measureCapacity returns the memory for one replica of all keys, if the servers share keyBytes.
func measureCapacity(keyBytes int64, g placement.Geometry) int64 {
	return max(keyBytes, int64(g.Servers)*minServerMemory/2) / int64(g.Duplication+1)
}

// valueFits accepts at least what clients may write by default.
func (n importNeed) valueFits(m memoryPlan) bool {
	free := int64(m) - baseBytes - min(n.keyBytes, m.importBytes())
	held := valueCopies*float64(n.valueBytes) + otherShare*float64(n.otherBytes)
	return n.valueBytes <= int64(m/32) || held <= float64(free)
}

// refuse returns an error that names a limit with which the store also has room for new keys.
func (n importNeed) refuse(m memoryPlan, cause string) error {
	const step = 32 << 20
	enough := m/step*step + step
	for !n.valueFits(enough) || measureCapacity(enough.maxKeyBytes(), n.geometry) < n.keyBytes+n.keyBytes/8 {
		enough += step
	}
	return fmt.Errorf("%s, for which %d MiB of memory are too little: raise the memory limit to %d MiB", cause, m>>20, enough>>20)
}
