package quota

import (
	"fmt"
	"math"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
)

const (
	// New records are refused while less than this is free on the disk, in bytes, or less than one
	// part in reservePart of a small one: what frees space needs room itself.
	reserveMost = 128 << 20
	reservePart = 16
	// askEvery is how often the disk is asked, if little is written. It is asked as well after a part
	// of what is free above the reserve was written: others may write to it too.
	askEvery = 250 * time.Millisecond
	askPart  = 16
	// nearly is the thousandths from which on the log says that a limit is near.
	nearly = 900
)

// Watch watches what can run out: the memory that keys take, and the disk. Writes are refused
// before that happens, and taken again once there is room. Otherwise a log that meets a full disk
// would be of no use any more, and a process without memory would be killed at every start.
type Watch struct {
	fs      vfs.FS
	dir     string
	logf    func(format string, args ...any)
	asked   time.Time
	written int64 // since then
	reserve int64
	free    int64 // on the disk; without end if nobody can tell
	total   int64 // size of the disk; likewise

	disk, memory gauge
	last         int64 // of memory, for deletes of keys that are not held
	most         int64 // with which a volume can still be opened
	shared       int64 // memory for keys and copies of values, with what the garbage collector has not freed
	values       int64 // the part of it that copies may take, without any keys
	machine      machine

	peak     int64 // of memory, since it was last given back
	peakedAt time.Time
}

// New watches a volume, and shares the memory out: half of it is for keys. The rest is for what is under
// way, for what the garbage collector has not freed yet, and for copies of values.
func New(fs vfs.FS, dir string, memory int64, logf func(format string, args ...any)) Watch {
	half, part := memory/2, memory/16
	shared := min(memory-5*part, memory-3*part-underWay)
	values := shared
	if memory == math.MaxInt64 {
		values = valuesUnlimited
	}
	return Watch{
		fs: fs, dir: dir, logf: logf, free: math.MaxInt64, total: math.MaxInt64, last: half + part, most: half + 2*part,
		shared: shared, values: values,
		memory: gauge{most: half, slack: half / 32, what: "the memory for its keys", mend: "delete some, or raise --max-memory"},
		disk:   gauge{what: "its disk", mend: "free some, or give it a larger one"},
	}
}

const (
	// underWay is the least that requests and answers have, in bytes, with the process itself.
	underWay = 32 << 20
	// valuesUnlimited is what copies take at most if nobody has said how much the process may use.
	valuesUnlimited = 64 << 20
)

// MostValues is how much memory copies of values may ever take.
func (r *Watch) MostValues() int64 { return r.values }

// Values is how much they may take now. Keys take half as much again until the garbage collector has run.
func (r *Watch) Values() int64 {
	return max(0, min(r.values, r.shared-r.memory.used-r.memory.used/2, r.machine.most))
}

const (
	// worthGiving is how much less the keys must take than they did, in bytes, before the process
	// gives memory back to the system. It takes a run of the garbage collector, which would not
	// come by itself while nothing is written.
	worthGiving = 4 << 20
	// givingEvery spaces that: what expires all the time leaves room for what comes after it.
	givingEvery = 20 * time.Second
)

// giveBack returns memory to the system after many keys have gone.
func (r *Watch) giveBack(keys int64) {
	r.peak = max(r.peak, keys)
	if r.peak-keys < max(worthGiving, r.peak/2) || time.Since(r.peakedAt) < givingEvery {
		return
	}
	r.peak, r.peakedAt = keys, time.Now()
	go debug.FreeOSMemory()
}

// Most is with how much memory for keys a volume can still be opened.
func (r *Watch) Most() int64 { return r.most }

// Look takes note of the memory that keys and copies of values take, before so many bytes are written.
func (r *Watch) Look(bytes, keys, values int64) {
	r.giveBack(keys)
	r.machine.ask(values)
	r.set(&r.memory, keys)
	r.written += bytes
	if r.written > max(0, r.free-r.reserve)/askPart || time.Since(r.asked) >= askEvery {
		r.ask()
	}
}

func (r *Watch) ask() {
	r.asked, r.written = time.Now(), 0
	u, err := r.fs.GetDiskUsage(r.dir)
	if err != nil { // not every file system can tell
		r.free = math.MaxInt64
		return
	}
	r.reserve, r.free = int64(min(reserveMost, u.TotalBytes/reservePart)), int64(u.AvailBytes)
	r.total = int64(u.TotalBytes)
	r.disk.most, r.disk.slack = r.total-r.reserve, r.reserve/8
	r.set(&r.disk, r.total-r.free)
}

// Shortage is how short a disk is of room.
type Shortage int

// The shortages: from each on more is done about it.
const (
	Ample    Shortage = iota
	Scarce            // new records will soon be refused
	Short             // they are
	Critical          // half of the reserve is gone as well
)

// Disk is how short the disk is of room.
func (r *Watch) Disk() Shortage {
	switch {
	case r.free < r.reserve/2:
		return Critical
	case r.disk.over:
		return Short
	case r.free/2 < r.reserve:
		return Scarce
	}
	return Ample
}

// Free is how much of the disk is free, in bytes.
func (r *Watch) Free() int64 { return r.free }

// Holds reports whether so many bytes would fit on the disk if it were empty.
func (r *Watch) Holds(bytes int64) bool { return r.total >= bytes }

// Filled is told that the disk has no room, until it is asked again.
func (r *Watch) Filled() { r.free = 0 }

// What is what there is room for.
func (r *Watch) What() wire.Room {
	if r.disk.over || r.memory.over {
		return wire.RoomLow
	}
	return wire.RoomAvailable
}

// Room is that, and how near the limits are.
func (r *Watch) Room() replica.Room {
	return replica.Room{For: r.What(), Memory: r.memory.thousandths(), Disk: r.disk.thousandths(), Space: wire.Space{
		Keys: uint64(r.memory.used), Memory: uint64(max(0, r.memory.most-r.memory.used)), Disk: uint64(max(0, r.free-r.reserve)),
	}}
}

// TakesKey reports whether there is memory for the delete of a key that is not held: other copies may
// have the key.
func (r *Watch) TakesKey() bool { return r.memory.used < r.last }

// gauge is how much is used of what can run out, in bytes.
type gauge struct {
	used, most int64
	slack      int64 // that must be free for new records to be taken again
	over       bool  // they are refused
	near       bool  // the log has said so
	what, mend string
}

// set measures, and tells the log what has changed.
func (r *Watch) set(g *gauge, used int64) {
	g.used = used
	switch over := g.used >= g.most; {
	case over && !g.over:
		g.over, g.near = true, true
		r.logf("volume %s: %s: new records are refused, and owed, until there is room; %s", r.dir, g, g.mend)
	case g.over && used < g.most-g.slack:
		g.over = false
		r.logf("volume %s: there is room again: %s", r.dir, g)
	case !g.near && g.thousandths() >= nearly:
		g.near = true
		r.logf("volume %s: %s: soon new records will be refused; %s", r.dir, g, g.mend)
	case g.near && !g.over && g.thousandths() < nearly-nearly/20:
		g.near = false
	}
}

// String is for the log. More than the most may be used: others write to the disk as well.
func (g *gauge) String() string {
	return fmt.Sprintf("%d MiB of %s are used, of %d at most", g.used>>20, g.what, g.most>>20)
}

func (g *gauge) thousandths() uint16 {
	if g.most <= 0 {
		return 0
	}
	return uint16(min(float64(g.used)/float64(g.most)*1000, 1<<16-1))
}
