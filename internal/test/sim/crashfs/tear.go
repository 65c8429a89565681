package crashfs

import (
	"errors"
	"io"
	"path"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// Tear returns the file system after a power loss in the middle of a write to the newest log in dir. The
// given number of fourths of the bytes written since the last sync survive, followed by the file's previous
// content. push must write the data that the process still buffers.
func Tear(mem *vfs.MemFS, dir string, fourths int, push func()) *vfs.MemFS {
	survived := Synced(mem)
	push()
	name := newestFile(survived, dir, "*.log")
	if name == "" {
		return survived
	}
	was, is := Content(survived, name), Content(mem, name)
	from := 0
	for from < len(was) && from < len(is) && was[from] == is[from] {
		from++
	}
	at := from + (len(is)-from)*fourths/4
	torn := append([]byte(nil), is[:at]...)
	if at < len(was) {
		torn = append(torn, was[at:]...)
	}
	must(Replace(survived, dir, name, torn))
	return survived
}

// Synced returns a clone of the file system that has only the synced data.
func Synced(mem *vfs.MemFS) *vfs.MemFS { return mem.CrashClone(vfs.CrashCloneCfg{}) }

// IsLog reports whether a file is a Pebble write-ahead log or a value log segment.
func IsLog(path string) bool { return strings.HasSuffix(path, ".log") }

// newestFile returns the latest file in dir that matches the pattern, or "". File names start with sequence
// numbers of equal length.
func newestFile(fs vfs.FS, dir, pattern string) (newest string) {
	names, err := fs.List(dir)
	must(err)
	for _, name := range names {
		ok, err := path.Match(pattern, name)
		must(err)
		if file := fs.PathJoin(dir, name); ok && file > newest {
			newest = file
		}
	}
	return newest
}

// Content returns the content of a file.
func Content(fs vfs.FS, name string) []byte {
	f, err := fs.Open(name)
	must(err)
	info, err := f.Stat()
	must(err)
	b := make([]byte, info.Size())
	_, err = io.ReadFull(f, b)
	must(errors.Join(err, f.Close()))
	return b
}

// Replace durably replaces the content of a file in dir.
func Replace(fs vfs.FS, dir, name string, content []byte) error {
	f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return hostfs.SyncDir(fs, dir)
}

// must panics on an error, which an in-memory file system never returns.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
