// Package leakcheck owns the list of goroutines that libraries leave behind on purpose.
//
// Tests that look for leaked goroutines pass these over. The list does not lie in the packages that it is
// about: the programs would have the search for leaks in them.
package leakcheck
