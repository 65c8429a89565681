// Package problems builds a report for each kind of problem in each layout, for the tests of the status' views.
package problems
