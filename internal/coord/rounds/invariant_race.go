//go:build race

package rounds

// A build with the race detector is for tests, so its real drivers run the expensive assertions too.
func init() { StrictChecks = true }
