package cadence

import "time"

var origin = time.Now()

// After returns a channel that receives at the next multiple of period since the process started.
func After(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

// Until returns the time to that moment.
func Until(period time.Duration) time.Duration { return period - time.Since(origin)%period }
