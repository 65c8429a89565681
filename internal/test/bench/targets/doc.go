// Package targets owns what is measured: stores of one or more processes on the loopback, with their
// data in a temporary folder.
package targets
