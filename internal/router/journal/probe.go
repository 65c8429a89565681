package journal

import (
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	// probeBytes is the room that an opening needs beside what it writes anew of its logs.
	probeBytes = 256 << 10
	probeBlock = 64 << 10

	logSuffix      = ".log"
	tableSuffix    = ".sst"
	manifestPrefix = "MANIFEST-"
)

// probe writes and syncs about as much as an opening will: each opening that fails costs memory, an
// attempt costs nothing.
func (v *volume) probe() error {
	size, err := v.needs()
	if err != nil {
		return err
	}
	name := v.fs.PathJoin(v.dir, "probe")
	f, err := v.fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = fill(f, size); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), v.fs.Remove(name), hostfs.SyncDir(v.fs, v.dir))
}

// lacks is how much of so many bytes is not free, as far as the disk tells.
func (v *volume) lacks(size int64) int64 {
	u, err := v.fs.GetDiskUsage(v.dir)
	if err != nil {
		return 0
	}
	return max(0, size-int64(u.AvailBytes))
}

// needs is the room that an opening takes, in bytes. That is no more than the logs have. On a full disk it is
// found out how much of them is in no sorted file yet.
func (v *volume) needs() (size int64, err error) {
	names, err := v.fs.List(v.dir)
	if err != nil {
		return 0, err
	}
	size = probeBytes
	for _, name := range names {
		if strings.HasSuffix(name, logSuffix) {
			info, err := v.fs.Stat(v.fs.PathJoin(v.dir, name))
			if err != nil {
				return 0, err
			}
			size += info.Size()
		}
	}
	if size > probeBytes && v.lacks(size) > 0 {
		if rows, err := v.sweep(names); err == nil {
			size = min(size, probeBytes+rows)
		} // else the opening tells what is wrong
	}
	return size, nil
}

// sweep removes what belongs to nothing: sorted files that a flush, a compaction or an opening had not ended,
// and logs whose rows all are in sorted files. It returns how many bytes of rows are in none.
func (v *volume) sweep(names []string) (rows int64, err error) {
	var manifest string // which tells what belongs to the journal
	j := newJournal(v)
	err = j.guard(func() error {
		o := j.options()
		o.ReadOnly = true
		o.FS = readNames{o.FS, func(read string) {
			if strings.HasPrefix(read, manifestPrefix) {
				manifest = read
			}
			names = slices.DeleteFunc(names, func(name string) bool { return name == read })
		}}
		db, err := pebble.Open(v.dir, o)
		if err != nil {
			return err
		}
		rows = int64(db.Metrics().MemTable.Size)
		levels, err := db.SSTables()
		for _, tables := range levels {
			for _, t := range tables {
				own := t.BackingSSTNum.String() + tableSuffix
				names = slices.DeleteFunc(names, func(name string) bool { return name == own })
			}
		}
		return errors.Join(err, db.Close())
	})
	if err == nil {
		err = v.rewrite(manifest)
	}
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if strings.HasSuffix(name, tableSuffix) || strings.HasSuffix(name, logSuffix) {
			err = errors.Join(err, v.fs.Remove(v.fs.PathJoin(v.dir, name)))
		}
	}
	v.reserve.restore()
	return rows, err
}

// rewrite has the disk hold what is read from a file: the end of it may be in the system's memory alone, also
// after a sync that failed. What the file had before may need what is removed then.
func (v *volume) rewrite(name string) error {
	path := v.fs.PathJoin(v.dir, name)
	f, err := v.fs.Open(path)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if f, err = v.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified); err != nil {
		return err
	}
	_, err = f.WriteAt(text, 0)
	return errors.Join(err, f.Sync(), f.Close(), hostfs.SyncDir(v.fs, v.dir))
}

// readNames is a file system that tells which files are opened to be read.
type readNames struct {
	vfs.FS
	read func(name string)
}

// Open is that of vfs.FS.
func (r readNames) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	r.read(r.PathBase(name))
	return r.FS.Open(name, o...)
}

// fill writes bytes that take up room whatever the disk may compress. It returns how many it wrote.
func fill(w io.Writer, bytes int64) (filled int64, err error) {
	noise := rand.NewChaCha8([32]byte{1})
	block := make([]byte, probeBlock)
	for err == nil && filled < bytes {
		_, _ = io.ReadFull(noise, block) // never fails
		var n int
		n, err = w.Write(block[:min(bytes-filled, probeBlock)])
		filled += int64(n)
	}
	return filled, err
}
