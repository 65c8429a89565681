package require

import (
	"testing/synctest"
	"time"
)

// AdvanceClock advances the clock of a synctest bubble, and waits for the goroutines that this wakes. It panics outside
// a bubble.
func AdvanceClock(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
