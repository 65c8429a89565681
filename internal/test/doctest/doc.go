// Package doctest extracts and runs the shell commands in the documentation.
//
// Each block runs unmodified: in this package's tests, or in e2e if it needs containers.
//
//test:large
package doctest
