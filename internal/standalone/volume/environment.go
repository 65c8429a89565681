package volume

import (
	"context"
	"io/fs"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// environment is all that a Keeper uses of the store. Its fileSystem is that of the State.
type environment struct {
	countChanges func() respserver.Changes
	countKeys    func() int64
	countBytes   func() int64 // of keys and values
	findLossTime func() int64 // of the latest known loss, as in status.Loss
	isLoading    func() bool  // the store is a standby that has no restore point to dump
	// readSettings returns the save rules and appendonly, which clients may change.
	readSettings func() *config.Router
	// writeDump creates a synced file with every write that was acknowledged before the call.
	writeDump  func(ctx context.Context, path string, final bool) (keys int64, err error)
	sharesDump bool // SAVE writes the volume's dump
}

func newEnvironment(s *config.Standalone, port *respserver.Server, findLoss func() status.Loss) *environment {
	data, _ := os.Stat(s.Data)
	backups, _ := os.Stat(s.BackupDir)
	return &environment{
		countChanges: port.CountChanges,
		countKeys:    func() int64 { return port.Stats().Keys },
		countBytes:   func() int64 { return port.Stats().Held },
		findLossTime: func() int64 { return findLoss().At },
		isLoading:    func() bool { return port.Standby().IsLoading() },
		readSettings: port.Settings,
		writeDump:    port.WriteKeptDump,
		sharesDump:   os.SameFile(data, backups),
	}
}

// fileSystem adds the attributes of files to a vfs.FS.
type fileSystem interface {
	vfs.FS
	// readAttributes returns the zero value for a file that does not exist.
	readAttributes(path string) attributes
	setMode(path string, mode fs.FileMode) error
	setModTime(path string, nanos int64) error
	// isExternal reports whether a path is a mount point or a symbolic link, and so not the store's to replace.
	isExternal(path string) bool
}

// attributes differ after any change of a file. The times are in Unix nanoseconds.
type attributes struct {
	exists   bool
	mode     fs.FileMode
	bytes    int64
	modified int64
	changed  int64 // see hostfs.ReadChangeTime
}

type hostFileSystem struct{ vfs.FS }

var host = hostFileSystem{hostfs.FS}

func (hostFileSystem) readAttributes(path string) attributes {
	info, err := os.Stat(path)
	if err != nil {
		return attributes{}
	}
	return attributes{true, info.Mode().Perm(), info.Size(), info.ModTime().UnixNano(), hostfs.ReadChangeTime(path)}
}

func (hostFileSystem) setMode(path string, mode fs.FileMode) error { return os.Chmod(path, mode) }

func (hostFileSystem) setModTime(path string, nanos int64) error {
	return os.Chtimes(path, time.Time{}, time.Unix(0, nanos))
}

func (hostFileSystem) isExternal(path string) bool {
	if _, err := os.Readlink(path); err == nil {
		return true
	}
	return hostfs.FindMount(path).Point == hostfs.ResolvePath(path)
}
