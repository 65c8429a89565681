package image

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/standalone/volume"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// imageUser is the user and group of the official Redis image, which owns the volumes that it has used.
const imageUser = 999

func init() { programs["docker-entrypoint.sh"] = runEntrypoint }

// runEntrypoint follows the conventions of that image: options or a .conf file are for redis-server, which
// gets the volume and does not run as root. Any other command runs as it is.
func runEntrypoint(args []string) error {
	args = secret.HideAll(args) // claimVolume may take a while
	if len(args) == 0 || strings.HasPrefix(args[0], "-") || strings.HasSuffix(args[0], ".conf") {
		args = append([]string{"redis-server"}, args...)
	}
	isServer := args[0] == "redis-server" || args[0] == "valkey-server"
	if isServer && os.Getuid() == 0 && claimVolume(findVolume()) == nil && claimNamedVolume(args[1:]) == nil {
		if dir := os.Getenv("DS_ARCHIVE"); filepath.IsAbs(dir) {
			_ = os.Lchown(dir, imageUser, -1) // a new volume belongs to root; the archiver reports any problem
		}
		// A container without these capabilities stays root.
		if errors.Join(syscall.Setgroups(nil), syscall.Setgid(imageUser)) == nil {
			_ = syscall.Setuid(imageUser)
		}
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	return syscall.Exec(path, args, os.Environ())
}

// claimVolume gives the data directory to imageUser. A working directory may be that of a project, whose files keep
// their owner.
func claimVolume(d directory) error {
	if err := os.MkdirAll(d.path, 0o755); err != nil {
		return err
	}
	if d.path == findStandardDirectory() {
		return claimFiles(d.path)
	}
	if !isReachable(d.path) {
		return fs.ErrPermission
	}
	names := append(d.redisFiles, secretFile, volume.RecordFile)
	if d.hasStore {
		servers, _ := fs.Glob(os.DirFS(d.path), "server-[0-9]*")
		names = append(append(names, servers...), config.RouterDir, volume.KeptDir)
	}
	errs := []error{os.Lchown(d.path, imageUser, -1)}
	for _, name := range names {
		if path := filepath.Join(d.path, name); exists(path) {
			errs = append(errs, claimFiles(path))
		}
	}
	return errors.Join(errs...)
}

// claimNamedVolume claims the volume that a dir directive names, if only root can write to it. Redis Stack runs as
// root, and leaves its volumes so.
func claimNamedVolume(args []string) error {
	if slices.ContainsFunc(args, isStream) {
		return nil
	}
	directives, _ := readDirectives(args) // the store reports the errors
	var dir string
	for _, d := range directives {
		if d.Name == "dir" && len(d.Args) == 1 {
			dir = hostfs.ResolvePath(d.Args[0])
		}
	}
	info, err := os.Stat(dir)
	isOnlyRoots := err == nil && info.IsDir() && info.Sys().(*syscall.Stat_t).Uid == 0 && info.Mode()&0o022 == 0
	if !isOnlyRoots || !hostfs.FindMount(dir).IsVolume() {
		return nil
	}
	return claimVolume(examineDirectory(dir))
}

// isStream reports whether an argument names a configuration that can be read only once.
func isStream(arg string) bool {
	info, err := os.Stat(arg)
	return arg == "-" || err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// isReachable reports whether imageUser may pass the parents of a path, which root's home does not allow.
func isReachable(path string) bool {
	parent := filepath.Dir(path)
	if parent == path {
		return true
	}
	info, err := os.Stat(parent)
	mayPass := err == nil && (info.Mode()&0o001 != 0 || info.Sys().(*syscall.Stat_t).Uid == imageUser)
	return mayPass && isReachable(parent)
}

// claimFiles gives a file or a tree to imageUser, except the parts that are mounted read-only.
func claimFiles(dir string) error {
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != imageUser {
			err = os.Lchown(path, imageUser, -1)
		} else if info != nil && info.Sys().(*syscall.Stat_t).Uid == imageUser {
			return nil // root may lack the capability to list it
		}
		if errors.Is(err, syscall.EROFS) {
			return nil
		}
		return err
	})
}
