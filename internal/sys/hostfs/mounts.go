package hostfs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Lifetime says what ends the files of a mount.
type Lifetime int

// The lifetimes. Their numbers are part of the link protocol.
const (
	Lasting         Lifetime = iota // or unknown
	InMemory                        // a tmpfs
	ContainerLayer                  // the container's own file system
	AnonymousVolume                 // which the next container does not get
	PodVolume                       // an emptyDir of Kubernetes
)

// Mount describes the mount that has a path.
type Mount struct {
	Point    string // empty if unknown
	Lifetime Lifetime
}

// IsVolume reports whether the mount is not the root file system.
func (m Mount) IsVolume() bool { return m.Point != "" && m.Point != "/" }

// imageMarker is an empty file in each of this project's images.
const imageMarker = "/.ds-image"

// FindMount returns the mount on which path is, or would be created.
func FindMount(path string) Mount {
	table, _ := os.ReadFile("/proc/self/mountinfo") // only Linux has it
	_, err := os.Stat(imageMarker)
	return selectMount(string(table), ResolvePath(path), err == nil)
}

// ResolvePath returns an absolute path without symbolic links. Its last elements need not exist.
func ResolvePath(path string) string {
	path, _ = filepath.Abs(path)
	resolved, err := filepath.EvalSymlinks(path)
	parent := filepath.Dir(path)
	switch {
	case err == nil:
		return resolved
	case parent == path:
		return path
	}
	return filepath.Join(ResolvePath(parent), filepath.Base(path))
}

// IsWithin reports whether a clean path is dir, or below it.
func IsWithin(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

// mountEscapes decodes the paths of the mount table.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// selectMount takes the contents of /proc/self/mountinfo: see proc_pid_mountinfo(5).
func selectMount(table, path string, inImage bool) Mount {
	var point, root, fileSystem string
	if inImage && table != "" { // after a chroot, the table omits the root
		point = "/"
	}
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		separator := slices.Index(fields, "-")
		if separator < 6 || separator == len(fields)-1 {
			continue
		}
		at := mountEscapes.Replace(fields[4])
		if IsWithin(path, at) && len(at) >= len(point) { // a later mount hides an earlier one
			point, root, fileSystem = at, fields[3], fields[separator+1]
		}
	}
	switch {
	case fileSystem == "tmpfs", fileSystem == "ramfs":
		return Mount{point, InMemory}
	case point == "/" && (inImage || strings.Contains(fileSystem, "overlay")):
		// An image's root has any file system: that of Docker's storage driver, of a sandbox or of a virtual machine.
		return Mount{point, ContainerLayer}
	case anonymousVolume.MatchString(root):
		return Mount{point, AnonymousVolume}
	case podVolume.MatchString(root):
		return Mount{point, PodVolume}
	}
	return Mount{point, Lasting}
}

// These match the directory of the host that is mounted. Its beginning varies. An anonymous volume must be its end,
// because a Docker in a container keeps all its volumes in one.
var (
	anonymousVolume = regexp.MustCompile(`/[0-9a-f]{64}/_data$|\.cri/containers/[^/]+/volumes/[^/]+$`)
	podVolume       = regexp.MustCompile(`/volumes/kubernetes\.io~empty-dir/`)
)
