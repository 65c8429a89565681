// Package doctest owns the commands that the documents tell people to type.
//
// Each block of them is run as it stands: here, or by e2e if it needs containers.
package doctest
