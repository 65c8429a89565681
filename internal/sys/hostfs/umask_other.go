//go:build !unix

package hostfs

// SetPrivateUmask does nothing on platforms without a umask.
func SetPrivateUmask() {}
