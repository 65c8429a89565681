//go:build linux

// Package targets starts the systems that bench measures, as loopback processes with data in a temporary
// directory.
package targets
