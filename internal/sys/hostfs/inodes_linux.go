package hostfs

import "golang.org/x/sys/unix"

// CountInodes returns the inodes of the file system that has dir.
func CountInodes(dir string) Inodes {
	var fs unix.Statfs_t
	if retryEINTR(func() error { return unix.Statfs(dir, &fs) }) != nil {
		return Inodes{}
	}
	// Other file systems have no limit, and some report that none is free, as Ceph does through FUSE.
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		return newInodes(fs.Ffree, fs.Files)
	case unix.NFS_SUPER_MAGIC:
		if fs.Ffree > 0 { // it may export any of them
			return newInodes(fs.Ffree, fs.Files)
		}
	}
	return Inodes{}
}

func newInodes(free, total uint64) Inodes {
	const most = 1 << 62 // a server without a limit may report any number
	return Inodes{Free: int64(min(free, most)), Total: int64(min(total, most))}
}
