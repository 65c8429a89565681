//go:build unix

package hostfs

import "golang.org/x/sys/unix"

// Private has this process make files and folders that only its own user may read: a volume has clients' keys
// and values, and passwords that were set with CONFIG SET.
func Private() { unix.Umask(0o077) }
