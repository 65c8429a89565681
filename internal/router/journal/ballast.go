package journal

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// reserve is the file system of a volume. It keeps room for the journal in a file, the ballast: a write
// that finds the disk full takes its room from there. Empty files beside it are for a disk that has bytes
// left, but takes no more files. So a full disk ends no journal, and a journal can always be opened.
type reserve struct {
	vfs.FS
	name string

	mu    sync.Mutex
	there bool  // the ballast was made
	whole int64 // bytes that it is to have; 0 = there is none
	held  int64 // that it has
	spare int64 // that compactions may take
	files int   // that are there beside the ballast
}

// truncater is a file system that can make a file shorter, so that its room is free at once.
type truncater interface {
	Truncate(name string, size int64) error
}

const (
	// diskPart is the part of a small disk that a memtable takes.
	diskPart = 128
	// The ballast is so many memtables. An opening writes anew what lies in the logs, which is three at
	// most. The rest is for the logs themselves, which are four, and for compactions.
	ballastTables, spareTables = 8, 5
	// lendBytes is the least that the ballast gives at a time.
	lendBytes = 16 << 10
	// spareFiles is how many files an opening makes at most, with the sorted ones of three memtables.
	spareFiles = 32
)

// newReserve finds out how much of the disk is to be taken, and how large the memtables may be there. A
// file system that can't tell its size, or can't shorten a file, gets no ballast.
func newReserve(fs vfs.FS, dir string, memTable uint64) (*reserve, uint64) {
	r := &reserve{FS: fs, name: fs.PathJoin(dir, "ballast")}
	u, err := fs.GetDiskUsage(dir)
	if err != nil || u.TotalBytes == 0 {
		return r, memTable
	}
	memTable = max(min(memTable, u.TotalBytes/diskPart), leastMemTable)
	if _, ok := fs.(truncater); !ok {
		return r, memTable
	}
	r.whole = min(ballastTables*int64(memTable)+probeBytes, int64(u.TotalBytes/8))
	r.spare = r.whole * spareTables / ballastTables
	if info, err := fs.Stat(r.name); err == nil {
		r.there, r.held = true, info.Size()
	}
	for r.files < spareFiles && exists(fs, r.file(r.files)) {
		r.files++
	}
	return r, memTable
}

func exists(fs vfs.FS, name string) bool {
	_, err := fs.Stat(name)
	return err == nil
}

// file is the name of one of the files beside the ballast.
func (r *reserve) file(number int) string { return fmt.Sprintf("%s.%d", r.name, number) }

// restore makes the ballast if that leaves twice as much free. Once it is there, whatever is free goes to it
// until it is whole. restore returns what is free beside it then; 0 while it is not whole.
func (r *reserve) restore() (free int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.whole == 0 {
		return math.MaxInt64
	}
	u, err := r.FS.GetDiskUsage(r.FS.PathDir(r.name))
	if err != nil {
		return 0
	}
	free = int64(u.AvailBytes)
	if lacks := min(r.whole-r.held, free); lacks > 0 && (r.there || free/3 >= r.whole) {
		free -= r.growLocked(lacks)
	}
	if r.held < r.whole || !r.addFilesLocked() {
		return 0
	}
	return max(0, free)
}

// addFilesLocked makes the files beside the ballast that are missing, and reports whether all are there.
func (r *reserve) addFilesLocked() bool {
	for ; r.files < spareFiles; r.files++ {
		f, err := r.FS.Create(r.file(r.files), vfs.WriteCategoryUnspecified)
		if err != nil || f.Close() != nil {
			return false
		}
	}
	return true
}

// growLocked makes the ballast longer, as far as the disk lets it, and returns by how much.
func (r *reserve) growLocked(bytes int64) (grown int64) {
	f, err := r.FS.OpenReadWrite(r.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0
	}
	grown, err = fill(io.NewOffsetWriter(f, r.held), bytes)
	if errors.Join(err, f.Sync(), f.Close()) != nil && !hostfs.IsFull(err) {
		return 0 // how much of it is on the disk is found out at the next start
	}
	r.there, r.held = true, r.held+grown
	return grown
}

// lend frees room for so many bytes, and reports whether there was any. Compactions take only what is
// spare.
func (r *reserve) lend(bytes int64, compacts bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	has := r.held
	if compacts {
		has -= r.whole - r.spare
	}
	bytes = min(max(bytes, lendBytes), has)
	if bytes <= 0 || r.FS.(truncater).Truncate(r.name, r.held-bytes) != nil {
		return false
	}
	r.held -= bytes
	return true
}

// write makes a call that writes b, again with the rest for as long as the disk is full and the ballast has
// room to lend.
func (r *reserve) write(b []byte, compacts bool, call func(rest []byte, at int) (int, error)) (n int, err error) {
	for {
		wrote, err := call(b[n:], n)
		n += wrote
		if !hostfs.IsFull(err) || !r.lend(int64(len(b)-n), compacts) {
			return n, err
		}
	}
}

// change makes a call that needs a little room, for a name, or another file. Nobody can tell which is
// missing, so it gets both.
func (r *reserve) change(call func() error) error {
	err := call()
	for i := 0; i < spareFiles && hostfs.IsFull(err); i++ {
		room, file := r.lend(lendBytes, false), r.lendFile()
		if !room && !file {
			break
		}
		err = call()
	}
	return err
}

func (r *reserve) lendFile() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files == 0 || r.FS.Remove(r.file(r.files-1)) != nil {
		return false
	}
	r.files--
	return true
}

func (r *reserve) open(c vfs.DiskWriteCategory, open func() (vfs.File, error)) (file vfs.File, err error) {
	err = r.change(func() (err error) {
		file, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return &reserveFile{file, r, c == compactionWrites}, nil
}

// Create is that of vfs.FS.
func (r *reserve) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return r.open(c, func() (vfs.File, error) { return r.FS.Create(name, c) })
}

// OpenReadWrite is that of vfs.FS.
func (r *reserve) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return r.open(c, func() (vfs.File, error) { return r.FS.OpenReadWrite(name, c, o...) })
}

// ReuseForWrite is that of vfs.FS.
func (r *reserve) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return r.open(c, func() (vfs.File, error) { return r.FS.ReuseForWrite(old, name, c) })
}

// Rename is that of vfs.FS.
func (r *reserve) Rename(old, name string) error {
	return r.change(func() error { return r.FS.Rename(old, name) })
}

// Remove is that of vfs.FS. If a file was lent, it is taken back at once: later, others may have it.
func (r *reserve) Remove(name string) error {
	err := r.FS.Remove(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && r.there {
		r.addFilesLocked()
	}
	return err
}

// Link is that of vfs.FS.
func (r *reserve) Link(old, name string) error {
	return r.change(func() error { return r.FS.Link(old, name) })
}

// GetDiskUsage is that of vfs.FS, with the room that the ballast can lend.
func (r *reserve) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u, err := r.FS.GetDiskUsage(path)
	u.AvailBytes += uint64(r.held)
	return u, err
}

// Unwrap is that of vfs.FS.
func (r *reserve) Unwrap() vfs.FS { return r.FS }

// reserveFile is a file that is written in the room of the ballast, if need be.
type reserveFile struct {
	vfs.File
	reserve  *reserve
	compacts bool // it is the work of a compaction, which can wait
}

func (f *reserveFile) Write(b []byte) (int, error) {
	return f.reserve.write(b, f.compacts, func(rest []byte, _ int) (int, error) { return f.File.Write(rest) })
}

func (f *reserveFile) WriteAt(b []byte, from int64) (int, error) {
	return f.reserve.write(b, f.compacts, func(rest []byte, at int) (int, error) { return f.File.WriteAt(rest, from+int64(at)) })
}

func (f *reserveFile) Sync() error     { return f.late(f.File.Sync()) }
func (f *reserveFile) SyncData() error { return f.late(f.File.SyncData()) }

func (f *reserveFile) SyncTo(length int64) (full bool, err error) {
	full, err = f.File.SyncTo(length)
	return full, f.late(err)
}

// late takes the error of a sync. Some file systems find out only then that they are full (NFS), and may
// have lost what was written: the journal fails, and has room when it is opened again.
func (f *reserveFile) late(err error) error {
	if hostfs.IsFull(err) {
		f.reserve.lend(math.MaxInt64, f.compacts)
	}
	return err
}
