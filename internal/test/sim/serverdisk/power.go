package serverdisk

import (
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// power is the file system of one opening of a volume: it fails as its faults say, and the power
// goes at one of the operations that make something durable or visible. What the store does
// afterwards nobody will see.
type power struct {
	*errorfs.FS
	mem     *vfs.MemFS
	reached *Reached

	mu     sync.Mutex
	faults Faults
	dark   *vfs.MemFS // what the loss of power left
}

func newPower(mem *vfs.MemFS, faults Faults, reached *Reached) *power {
	p := &power{mem: mem, faults: faults, reached: reached}
	p.FS = errorfs.Wrap(mem, p)
	return p
}

// set changes the faults, left tells what is left of them.
func (p *power) set(f Faults) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = f
}

// setReads changes whether values can be read.
func (p *power) setReads(fail bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults.ReadFails = fail
}

func (p *power) left() (powerAt int, dark *vfs.MemFS) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults.PowerAt, p.dark
}

func (p *power) String() string { return "power" }

// MaybeError is that of errorfs.Injector.
func (p *power) MaybeError(op errorfs.Op) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	sync := false
	switch op.Kind {
	case errorfs.OpFileSync, errorfs.OpFileSyncData:
		sync = true
	case errorfs.OpRename:
		if p.dark == nil && strings.HasSuffix(op.Path, "heads.new") {
			p.reached.Listed++
		} else if p.dark == nil && crashfs.IsLog(op.Path) {
			p.reached.Reused++
		}
	case errorfs.OpCreate, errorfs.OpRemove:
	case errorfs.OpFileReadAt:
		if p.faults.ReadFails && crashfs.IsLog(op.Path) {
			return errRead
		}
		return nil
	default:
		return nil
	}
	if p.faults.PowerAt == 1 {
		p.dark = crashfs.Synced(p.mem)
	}
	p.faults.PowerAt = max(0, p.faults.PowerAt-1)
	if sync && p.faults.SyncFails && p.dark == nil && crashfs.IsLog(op.Path) {
		return errSync
	}
	return nil
}

// GetDiskUsage makes the store ask at every write, since its reserve of so small a disk is two
// bytes.
func (p *power) GetDiskUsage(string) (vfs.DiskUsage, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := [...]uint64{wire.RoomAvailable: 32, wire.RoomLow: 1, wire.Full: 0}
	return vfs.DiskUsage{TotalBytes: 32, AvailBytes: free[p.faults.Room]}, nil
}
