package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// An archive leaves maxReserveBytes of its disk free, or 1/reserveDivisor of a small one. That is more than
// the level at which a server on the same disk runs short of space. The archiver can't see the servers'
// directories, so it treats every disk as shared.
const maxReserveBytes, reserveDivisor = 2 << 30, 5

var (
	errRemounted = errors.New("a volume was mounted or unmounted")
	errUnmounted = errors.New("is empty, although the store has archived there")
	errNoRouter  = errors.New("the router can't be asked")
	errStopped   = errors.New("a client has stopped the archive")
	errDiskFull  = errors.New("the archive is paused, because its disk is nearly full")
	errNoInodes  = fmt.Errorf("%w: it has too few inodes left", errDiskFull)
)

// volume is the file system of an archive in a directory. For a bucket, dir is empty and nothing is checked.
type volume struct {
	dir     string
	opened  fs.FileInfo // of dir, when the archiver looked for the archive's end
	awaited bool        // the archiver waits for the mount
	disk    atomic.Pointer[health.ArchiveDisk]
}

// measureDisk returns the space on the disk of a directory, or nil if the file system does not report it.
func measureDisk(dir string) *health.ArchiveDisk {
	usage, err := hostfs.FS.GetDiskUsage(dir)
	if err != nil {
		return nil
	}
	reserve := int64(min(maxReserveBytes, usage.TotalBytes/reserveDivisor))
	free := int64(min(usage.AvailBytes, math.MaxInt64))
	disk := &health.ArchiveDisk{Room: max(0, free-reserve), Reserve: reserve}
	if inodes := hostfs.CountInodes(dir); inodes.Total > 0 {
		disk.Files = &health.FileRoom{Room: max(0, inodes.Free-inodes.ComputeReserve()), Reserve: inodes.ComputeReserve()}
	}
	return disk
}

// checkRoom returns nil if the archive may grow by more than so many bytes and files.
func (v *volume) checkRoom(bytes, files int64) error {
	switch disk := v.disk.Load(); {
	case disk == nil:
	case disk.Files != nil && files >= disk.Files.Room:
		return errNoInodes
	case bytes >= disk.Room:
		return errDiskFull
	}
	return nil
}

// checkMount returns errRemounted if the path leads to another directory than it did. The uploads report a
// missing one.
func (v *volume) checkMount() error {
	if v.opened == nil {
		return nil
	}
	current, err := os.Stat(v.dir)
	if err == nil && !os.SameFile(v.opened, current) {
		return errRemounted
	}
	return nil
}

func (a *archiver) openVolume() {
	if a.volume.dir != "" {
		a.volume.opened, _ = os.Stat(a.volume.dir)
		a.volume.disk.Store(a.measureDisk(a.volume.dir))
	}
}

// watchVolume returns errRemounted, or nil once the context has ended. It is a task of its own, so that a
// network file system that hangs does not stop the reading of the feed.
func (a *archiver) watchVolume(ctx context.Context) error {
	for a.volume.dir != "" && respclient.Sleep(ctx, 2*pollInterval) == nil {
		if err := a.volume.checkMount(); err != nil {
			return err
		}
		a.volume.disk.Store(a.measureDisk(a.volume.dir))
	}
	return nil
}

// checkEmptyDirectory returns nil if a new archive may begin in the directory. If the router knows of restore
// points there, the directory is probably a mount point without its volume.
func (a *archiver) checkEmptyDirectory(ctx context.Context) error {
	var reply respcodec.Reply
	c, err := dial(ctx, a.Router, a.Timeout)
	if err == nil {
		defer c.Close()
		reply, err = c.Call("DS", "ARCHIVE", "STATUS")
	}
	if endsFeed(err) { // opening the feed reports a wrong password, and needs no permission for the status
		return nil
	} else if err != nil {
		return fmt.Errorf("%w: %w", errNoRouter, err)
	}
	var known health.Archive
	_ = json.Unmarshal([]byte(reply.Text), &known)
	isOwn := known.Location == a.Store.String()
	switch {
	case isOwn && known.Newest != 0:
		a.volume.awaited = true
		return fmt.Errorf("%s %w: mount its volume. If the archive is lost, choose a new directory, "+
			`or run "dsctl archive stop" and start the archiver or its router again`, a.Store, errUnmounted)
	case !a.volume.awaited:
		return nil
	case isOwn: // this archiver's report has followed that of Stop
		_, _ = c.Call("DS", "ARCHIVE", "FORGET")
	}
	return errStopped
}
