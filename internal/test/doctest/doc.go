// Package doctest extracts and runs the shell commands in the documentation.
//
// Each block runs in this package's tests, or in e2e if it needs containers. It is unmodified, except that a
// directory stands in for a bucket, and an existing restore point for a time.
//
// The recipes for two sites (recipe.go) run in both places, and their output is compared with the page. Those for
// search run only here.
//
//test:large
package doctest
