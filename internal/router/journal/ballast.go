package journal

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// ballastFS is a file system that reserves disk space for the journal in a ballast file. A write that hits
// ENOSPC shrinks the ballast and retries. Empty spare files reserve inodes in the same way. So a full disk
// does not fail the journal, and the journal can always be opened.
type ballastFS struct {
	vfs.FS
	name        string
	zeroFillWAL bool // see Options

	memTable, maxSize int64        // bytes of a full memtable, and of the largest ballast; 0 = no ballast
	covered, wanted   atomic.Int64 // memtable bytes for which target suffices, and should: see ballast_growth.go

	mu              sync.Mutex
	created         bool  // the ballast file has been created
	target          int64 // full size of the ballast in bytes; 0 = no ballast
	size            int64 // current size in bytes
	compactionQuota int64 // bytes that compactions may borrow
	files           int   // spare files that currently exist
}

const (
	// diskToMemTableRatio limits a memtable to this fraction of a small disk.
	diskToMemTableRatio = 128
	// The ballast is ballastTables memtables in size. Opening the journal flushes the WALs, which hold
	// three memtables at most. The rest (spareTables) is for the four WALs themselves, and for compactions.
	ballastTables, spareTables = 8, 5
	// minReleaseBytes is the smallest amount by which the ballast shrinks.
	minReleaseBytes = 16 << 10
	// spareFiles is the most files that opening the journal creates, including the sstables for three
	// memtables.
	spareFiles = 32
)

// newBallastFS sizes the ballast for the disk, and returns the memtable size to use on it. A file system
// that can't report its size or truncate a file gets no ballast.
func newBallastFS(fs vfs.FS, dir string, memTable uint64) (*ballastFS, uint64) {
	r := &ballastFS{FS: fs, name: fs.PathJoin(dir, "ballast")}
	u, err := fs.GetDiskUsage(dir)
	if err != nil || u.TotalBytes == 0 {
		return r, memTable
	}
	memTable = max(min(memTable, u.TotalBytes/diskToMemTableRatio), minMemTable)
	if _, ok := fs.(hostfs.Truncater); !ok {
		return r, memTable
	}
	r.memTable, r.maxSize = int64(memTable), int64(u.TotalBytes/8)
	r.coverLocked(r.memTable)
	if info, err := fs.Stat(r.name); err == nil {
		r.created, r.size = true, info.Size()
	}
	for r.files < spareFiles && exists(fs, r.spareFileName(r.files)) {
		r.files++
	}
	return r, memTable
}

func exists(fs vfs.FS, name string) bool {
	_, err := fs.Stat(name)
	return err == nil
}

// spareFileName returns the path of a spare file.
func (r *ballastFS) spareFileName(number int) string { return fmt.Sprintf("%s.%d", r.name, number) }

// refill creates the ballast if twice its size would remain free. Once it exists, it takes all free space
// until it has its full size. refill returns the free bytes that remain, or 0 while the ballast is
// incomplete.
func (r *ballastFS) refill() (free int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.target == 0 {
		return math.MaxInt64
	}
	u, err := r.FS.GetDiskUsage(r.FS.PathDir(r.name))
	if err != nil {
		return 0
	}
	free = int64(u.AvailBytes)
	free -= r.raiseTargetLocked(free)
	if missing := min(r.target-r.size, free); missing > 0 && (r.created || free/3 >= r.target) {
		free -= r.growLocked(missing)
	}
	if r.size < r.target || !r.addFilesLocked() {
		return 0
	}
	return max(0, free)
}

// addFilesLocked creates the missing spare files, and reports whether all exist.
func (r *ballastFS) addFilesLocked() bool {
	for ; r.files < spareFiles; r.files++ {
		f, err := r.FS.Create(r.spareFileName(r.files), vfs.WriteCategoryUnspecified)
		if err != nil || f.Close() != nil {
			return false
		}
	}
	return true
}

// growLocked extends the ballast as far as the disk allows, and returns the bytes added.
func (r *ballastFS) growLocked(bytes int64) (grown int64) {
	f, err := r.FS.OpenReadWrite(r.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0
	}
	// Only a write sets the file's size, and releaseSpace can't return the blocks of an empty file. So the last
	// block is written, and it is allocated with the others to keep that write from failing on a full disk.
	skipped := max(0, reserveSpace(f, r.size, bytes)-probeBlock)
	written, err := writeIncompressible(io.NewOffsetWriter(f, r.size+skipped), bytes-skipped)
	if written > 0 {
		grown = skipped + written
	}
	if errors.Join(err, f.Sync(), f.Close()) != nil && !hostfs.IsFull(err) {
		return 0 // the next start finds the actual size
	}
	r.created, r.size = true, r.size+grown
	return grown
}

// reserveSpace allocates a range of a file without writing it. It returns length, or 0 if the range must be
// written. Success alone proves nothing, because ZFS reports it without allocating any blocks.
func reserveSpace(f vfs.File, offset, length int64) int64 {
	const roundingBytes = 64 << 10 // the file's last block may already cover the start of the range
	before, err := f.Stat()
	if err != nil || length <= roundingBytes {
		return 0
	}
	err = f.Preallocate(offset, length)
	if err != nil {
		return 0
	}
	after, err := f.Stat()
	if err != nil || hostfs.AllocatedBytes(after)-hostfs.AllocatedBytes(before) < length-roundingBytes {
		return 0
	}
	return length
}

// releaseSpace shrinks the ballast to free the given number of bytes, and reports whether it freed any.
// Compactions may take only their quota.
func (r *ballastFS) releaseSpace(bytes int64, isCompaction bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	has := r.size
	if isCompaction {
		has -= r.target - r.compactionQuota
	}
	bytes = min(max(bytes, minReleaseBytes), has)
	if bytes <= 0 || r.FS.(hostfs.Truncater).Truncate(r.name, r.size-bytes) != nil {
		return false
	}
	r.size -= bytes
	return true
}

// retryWrite writes b through call. While the disk is full and the ballast can shrink, it retries with the
// unwritten rest.
func (r *ballastFS) retryWrite(b []byte, isCompaction bool, call func(rest []byte, at int) (int, error)) (n int, err error) {
	for {
		wrote, err := call(b[n:], n)
		n += wrote
		if !hostfs.IsFull(err) || !r.releaseSpace(int64(len(b)-n), isCompaction) {
			return n, err
		}
	}
}

// retryMetadataOp runs a call that needs a little space for a directory entry, or an inode. ENOSPC does not
// say which is missing, so each retry releases both.
func (r *ballastFS) retryMetadataOp(call func() error) error {
	err := call()
	for i := 0; i < spareFiles && hostfs.IsFull(err); i++ {
		capacity, file := r.releaseSpace(minReleaseBytes, false), r.releaseInode()
		if !capacity && !file {
			break
		}
		err = call()
	}
	return err
}

func (r *ballastFS) releaseInode() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files == 0 || r.FS.Remove(r.spareFileName(r.files-1)) != nil {
		return false
	}
	r.files--
	return true
}

func (r *ballastFS) open(c vfs.DiskWriteCategory, open func() (vfs.File, error)) (file vfs.File, err error) {
	err = r.retryMetadataOp(func() (err error) {
		file, err = open()
		return err
	})
	if err == nil && r.zeroFillWAL && c == walWrites {
		file, err = newZeroFillFile(file) // below the ballastFile, so that the zeros never take the ballast
	}
	if err != nil {
		return nil, err
	}
	return &ballastFile{file, r, c == compactionWrites}, nil
}

// Create implements vfs.FS.
func (r *ballastFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return r.open(c, func() (vfs.File, error) { return r.FS.Create(name, c) })
}

// OpenReadWrite implements vfs.FS.
func (r *ballastFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return r.open(c, func() (vfs.File, error) { return r.FS.OpenReadWrite(name, c, o...) })
}

// ReuseForWrite implements vfs.FS.
func (r *ballastFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return r.open(c, func() (vfs.File, error) { return r.FS.ReuseForWrite(old, name, c) })
}

// Rename implements vfs.FS.
func (r *ballastFS) Rename(old, name string) error {
	return r.retryMetadataOp(func() error { return r.FS.Rename(old, name) })
}

// Remove implements vfs.FS. It recreates missing spare files at once, before another process takes the
// inode.
func (r *ballastFS) Remove(name string) error {
	err := r.FS.Remove(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && r.created {
		r.addFilesLocked()
	}
	return err
}

// Link implements vfs.FS.
func (r *ballastFS) Link(old, name string) error {
	return r.retryMetadataOp(func() error { return r.FS.Link(old, name) })
}

// GetDiskUsage implements vfs.FS. It counts the ballast as available.
func (r *ballastFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u, err := r.FS.GetDiskUsage(path)
	u.AvailBytes += uint64(r.size)
	return u, err
}

// Unwrap implements vfs.FS.
func (r *ballastFS) Unwrap() vfs.FS { return r.FS }

// ballastFile is a file whose writes use the ballast's space when the disk is full.
type ballastFile struct {
	vfs.File
	ballast      *ballastFS
	isCompaction bool // written by a compaction, which can wait
}

func (f *ballastFile) Write(b []byte) (int, error) {
	return f.ballast.retryWrite(b, f.isCompaction, func(rest []byte, _ int) (int, error) { return f.File.Write(rest) })
}

func (f *ballastFile) WriteAt(b []byte, from int64) (int, error) {
	return f.ballast.retryWrite(b, f.isCompaction, func(rest []byte, at int) (int, error) { return f.File.WriteAt(rest, from+int64(at)) })
}

func (f *ballastFile) Sync() error     { return f.handleSyncError(f.File.Sync()) }
func (f *ballastFile) SyncData() error { return f.handleSyncError(f.File.SyncData()) }

func (f *ballastFile) SyncTo(length int64) (full bool, err error) {
	full, err = f.File.SyncTo(length)
	return full, f.handleSyncError(err)
}

// handleSyncError returns err, after releasing the ballast if the disk is full. Some file systems (NFS)
// report ENOSPC only at sync time, and may have lost the data. The journal then fails, and has free space
// when it is reopened.
func (f *ballastFile) handleSyncError(err error) error {
	if hostfs.IsFull(err) {
		f.ballast.releaseSpace(math.MaxInt64, f.isCompaction)
	}
	return err
}
