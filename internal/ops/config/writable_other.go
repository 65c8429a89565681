//go:build !unix

package config

// takes is not known on this system.
func takes(uintptr) bool { return true }
