package health

// TemporaryStorage is a kind of data directory that does not last.
type TemporaryStorage struct{ say, cause, remedy string }

const mountVolume = "mount a named volume or a directory of the host there"

// The kinds of temporary storage.
var (
	InMemory = TemporaryStorage{"The data is only in memory",
		"is a tmpfs. Its files end with a reboot or a power loss, and in a container usually when that stops.", "use a volume on a disk"}
	ContainerLayer = TemporaryStorage{"The data ends with the container",
		"is no volume. Its files end when the container is removed or replaced, and on some platforms when it stops.", mountVolume}
	AnonymousVolume = TemporaryStorage{"The data ends with the container",
		"is an anonymous volume. After \"docker compose down\" or \"docker rm\", the next container starts empty.", mountVolume}
	PodVolume = TemporaryStorage{"The data ends with the pod",
		"is an emptyDir. Its files end when the pod is deleted or moved, as by an upgrade.", "mount a persistent volume there"}
)

// Describe returns the warning for a data directory of this kind.
func (s TemporaryStorage) Describe(dir string) Problem {
	about := printable(dir) + " " + s.cause + " To keep the data, take a backup, " + s.remedy + ", and restore the backup."
	return Problem{CodeDataTemporary, Needy, s.say, about}
}

// DescribeServers returns the warning for a bit set of servers whose data directories are of this kind.
func (s TemporaryStorage) DescribeServers(set uint64) Problem {
	p := s.Describe("There, the data directory")
	p.Say += " on " + nameServers(set)
	return p
}

// CheckInodes warns of a disk that can hold few more files. An archive leaves the reserve to the store.
func (r *Report) CheckInodes(free, reserve int64) {
	// An archive pauses with twice as many left, and has its own warning.
	if free < reserve/2 {
		r.Warn(CodeInodesLow, "The disk is running out of inodes", "It can hold "+Count(free, "more file")+
			". Without inodes, writes, dumps and starts fail. "+inodeRemedy)
	}
}

const inodeRemedy = "Delete other files on that disk, or move to one with more inodes."
