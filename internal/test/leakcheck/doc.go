// Package leakcheck provides goleak options for goroutines that libraries leave running on purpose.
//
// The options live here, and not in the packages concerned, so that the binaries do not link goleak.
package leakcheck
