//go:build !unix

package config

// canWrite assumes that writes never block, since this platform can't be polled.
func canWrite(uintptr) bool { return true }
