//go:build unix

package hostfs

import "golang.org/x/sys/unix"

// SetPrivateUmask makes new files and directories accessible only to the process's user. A volume holds
// clients' keys and values, and passwords set with CONFIG SET.
func SetPrivateUmask() { unix.Umask(0o077) }
