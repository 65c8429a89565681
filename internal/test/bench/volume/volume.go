//go:build linux

package volume

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Mount mounts an empty ext4 file system on a directory. Its sparse image lies beside the directory, without a name.
func Mount(dir string) error {
	if os.Geteuid() != 0 {
		return errors.New("mounting a loop device needs root")
	}
	image := dir + ".ext4"
	defer os.Remove(image)
	for _, words := range [][]string{
		// A lazy inode table would be written during the measurement.
		{"mkfs.ext4", "-q", "-b4096", "-N16384", "-Elazy_itable_init=0,lazy_journal_init=1", image, "32G"},
		// Without barriers, a sync does not wait for the machine's own disk.
		{"mount", "-o", "loop,noatime,nobarrier", image, dir},
	} {
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w %s", words[0], err, strings.TrimSpace(string(out)))
		}
	}
	return nil
}

// Unmount frees the device and the image of Mount, as soon as no process uses them.
func Unmount(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }

// Check returns the reason why this process can't mount a volume below a directory, or nil.
func Check(parent string) error {
	dir, err := os.MkdirTemp(parent, "volume-")
	if err != nil {
		return err
	}
	defer os.Remove(dir)
	if err := Mount(dir); err != nil {
		return err
	}
	_, err = Flush(dir)
	return errors.Join(err, Unmount(dir))
}

// Usage counts what a device has written.
type Usage struct{ Bytes, Writes float64 }

// Since returns the usage after an earlier reading.
func (u Usage) Since(earlier Usage) Usage {
	return Usage{u.Bytes - earlier.Bytes, u.Writes - earlier.Writes}
}

// Duration returns the time that the usage takes on a device that writes at most perSecond.
func (u Usage) Duration(perSecond Usage) time.Duration {
	return time.Duration(max(u.Bytes/perSecond.Bytes, u.Writes/perSecond.Writes) * float64(time.Second))
}

// FindDevice returns the number of the loop device that holds a file. It fails for any other device.
func FindDevice(path string) (uint64, error) {
	const loopMajor = 7
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return 0, err
	}
	if unix.Major(stat.Dev) != loopMajor {
		return 0, fmt.Errorf("%s is not on a loop device", path)
	}
	return stat.Dev, nil
}

// ReadUsage returns a device's counters. See Documentation/block/stat.rst in Linux.
func ReadUsage(device uint64) (u Usage, err error) {
	const sectorBytes = 512
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
	if err != nil {
		return u, err
	}
	var other, sectors float64
	_, err = fmt.Sscan(string(stat), &other, &other, &other, &other, &u.Writes, &other, &sectors)
	u.Bytes = sectors * sectorBytes
	return u, err
}

// Flush writes the dirty pages of the volume on a directory, and returns its counters.
func Flush(dir string) (Usage, error) {
	device, err := FindDevice(dir)
	if err != nil {
		return Usage{}, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return Usage{}, err
	}
	defer f.Close()
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return Usage{}, err
	}
	return ReadUsage(device)
}
