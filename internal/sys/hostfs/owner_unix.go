//go:build unix

package hostfs

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// InheritOwner gives a path below dir the owner and the group of dir, if this process runs as root and dir
// belongs to another user. It follows no symbolic link out of dir. It ignores errors, because some file systems
// have no owners or map root to another user.
func InheritOwner(dir, path string) {
	var status unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(dir, &status) != nil || status.Uid == 0 {
		return
	}
	name, err := filepath.Rel(dir, path)
	if err != nil {
		return
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return
	}
	defer root.Close()
	_ = root.Lchown(name, int(status.Uid), int(status.Gid))
}
