package health

import "github.com/distributedstorage/ds/internal/sys/hostfs"

// DescribeLifetime returns the warning for a data directory that does not last, or nil.
func DescribeLifetime(dir string, lifetime hostfs.Lifetime) []Problem {
	const mountVolume = "mount a named volume or a directory of the host there"
	var say, cause, remedy string
	switch lifetime {
	case hostfs.Lasting:
		return nil
	case hostfs.InMemory:
		say, remedy = "The data is only in memory", "use a volume on a disk"
		cause = "is a tmpfs. Its files end with a reboot or a power loss, and in a container usually when that stops."
	case hostfs.ContainerLayer:
		say, remedy = "The data ends with the container", mountVolume
		cause = "is no volume. Its files end when the container is removed or replaced, as by an upgrade."
	case hostfs.AnonymousVolume:
		say, remedy = "The data ends with the container", mountVolume
		cause = "is an anonymous volume. After \"docker compose down\" or \"docker rm\", the next container starts empty."
	case hostfs.PodVolume:
		say, remedy = "The data ends with the pod", "mount a persistent volume there"
		cause = "is an emptyDir. Its files end when the pod is deleted or moved, as by an upgrade."
	}
	about := printable(dir) + " " + cause + " To keep the data, take a backup, " + remedy + ", and restore the backup."
	return []Problem{{CodeDataTemporary, Needy, say, about}}
}

// CheckInodes warns of a disk that can hold few more files.
func (r *Report) CheckInodes(inodes hostfs.Inodes) {
	// An archive pauses with twice as many left, and has its own warning.
	if inodes.Free < inodes.ComputeReserve()/2 {
		r.Warn(CodeInodesLow, "The disk is running out of inodes", "It can hold "+Count(inodes.Free, "more file")+
			". Without inodes, writes, dumps and starts fail. "+inodeRemedy)
	}
}

const inodeRemedy = "Delete other files on that disk, or move to one with more inodes."
