package peers

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A cache fills DiskShare of the room on a server's disk. Other files shrink that room, and may take every
// byte that eviction frees. So each server has a floor, and eviction for its disk removes only the data above
// the floor, which is what clients have added since the room became short.
//
// The floor follows the server's measured size, not the requests. Refused writes and overwrites therefore
// permit no eviction.
//
// A server's checkpoints shrink the room too, and grow with its keys. So the floor is lower while the same bytes
// belong to more keys than when it was set.
const (
	// DiskShare leaves room for garbage: the log of a nearly full disk is 1.2 times its live data.
	DiskShare = 0.75
	// The floor falls only once the data is below shrunkShare of it. If it followed every fall, a queue that
	// fills and drains would cost other keys each time.
	shrunkShare = 7.0 / 8
	// maxRecordShare limits the allowance for one record, as a share of the floor.
	maxRecordShare = 1.0 / 64
	// checkpointFiles is how many checkpoints a server keeps. Each takes at most about the memory of its keys.
	checkpointFiles = 2
	// settleMillis is how long the store's own files may look like other files: a segment that is being created or
	// deleted, another server's garbage, or the journal's growth since its latest measurement.
	settleMillis = 500
)

// DiskBounds is how much live data a cache keeps on a server's disk, in bytes.
type DiskBounds struct {
	Room    float64 // what the server's log may take
	OwnRoom float64 // the same on a disk without other files
	Target  float64 // keys are evicted above it

	floor      float64 // the most data that the server has held within DiskShare of its room
	floorCost  float64 // the result of estimateDiskCost when floor was set
	size       float64 // live data, as of the latest complete counts
	partitions int     // that those counts cover
	settledAt  int64   // settleMillis after Room fell to Target, in monotonic milliseconds
}

// JournalFiles is what the journal takes of a disk. On a server's disk, those files are the store's own: they hold the
// writes that the server has refused, which only eviction can make room for.
type JournalFiles struct {
	DiskID uint64 // as in wire.Occupancy
	Bytes  int64
}

// SetJournalFiles records the latest measurement. It applies from each server's next heartbeat on.
func (c *Peers) SetJournalFiles(f JournalFiles) { c.JournalFiles = f }

// AreOn reports whether the files are known to be on a disk.
func (f *JournalFiles) AreOn(diskID uint64) bool { return diskID != 0 && diskID == f.DiskID }

// IsAtFloor reports whether the floor keeps Target above DiskShare of the room.
func (b *DiskBounds) IsAtFloor() bool { return b.Target > DiskShare*b.Room }

// MayRecover reports whether the room became short so recently that the store's own files may be the cause.
func (b *DiskBounds) MayRecover(now int64) bool { return now < b.settledAt }

func (b *DiskBounds) hasSpareRoom() bool { return b.Room > b.Target }

// updateDiskBounds processes a server's latest heartbeat, unless its counts omit some partitions. It also runs
// while the store is not a cache, which it may become at any time.
func (c *Peers) updateDiskBounds(s *Server) {
	b, o := &s.DiskBounds, &s.Occupancy
	if o.DiskReserve == 0 || s.Counted != c.Members.Held(s.Number) {
		return
	}
	hadSpareRoom := b.hasSpareRoom()
	live := total(s.Keyspace) // with garbage pages, because a floor that is too high loses no key
	b.size = float64(live.Bytes + DiskPerRecord*live.Keys)
	part := c.computeDiskPart(s)
	b.Room = max(0, float64(o.DiskRoom)-(1-part)*float64(s.Space.Disk))
	b.OwnRoom = max(b.Room, part*c.computeRoomOfEmptyDisk(o))

	cost := estimateDiskCost(o, live.Keys, b.size)
	isNew := b.partitions == 0 // a new router cannot tell who has filled the disk
	hasShrunk := b.size < shrunkShare*b.scaleFloor(cost) && !c.anyExceedsDiskTarget()
	if isNew || hasShrunk || s.Counted < b.partitions {
		b.floor, b.floorCost = b.size, cost
	}
	b.partitions = s.Counted
	if held := min(b.size, DiskShare*b.Room); held > b.scaleFloor(cost) {
		b.floor, b.floorCost = held, cost
	}
	floor := b.scaleFloor(cost)

	// The last victim may be larger than the excess.
	oneRecord := min(b.size/float64(max(live.Keys, 1)), maxRecordShare*floor)
	b.Target = max(DiskShare*b.Room, min(floor+oneRecord, DiskShare*b.OwnRoom))
	if hadSpareRoom && !b.hasSpareRoom() {
		b.settledAt = c.Time.MonoMillis + settleMillis
	}
}

// estimateDiskCost returns the bytes of log and checkpoints for each byte of live data, which has that many keys.
func estimateDiskCost(o *wire.Occupancy, keys uint64, size float64) float64 {
	keyMemory := float64(o.RecordMemory) / float64(max(o.Records, 1)) * float64(keys)
	return 1 + checkpointFiles*keyMemory/max(size, 1)
}

// scaleFloor returns the floor for data of the given cost. The cost is an upper bound, so it never raises the floor.
func (b *DiskBounds) scaleFloor(cost float64) float64 { return b.floor * min(1, b.floorCost/cost) }

// anyExceedsDiskTarget reports whether a server is above its target. Eviction for it may shrink the others unevenly,
// which must not lower their floors.
func (c *Peers) anyExceedsDiskTarget() bool {
	for i := range c.Servers {
		s := &c.Servers[i]
		if s.Phase == SessionReady && s.DiskBounds.size > s.DiskBounds.Target {
			return true
		}
	}
	return false
}

// computeRoomOfEmptyDisk returns what the logs of all servers on a disk could take without other files.
func (c *Peers) computeRoomOfEmptyDisk(o *wire.Occupancy) float64 {
	if o.DiskSize == 0 {
		return math.MaxInt64 / 2
	}
	room := float64(o.DiskSize - o.DiskReserve)
	if c.JournalFiles.AreOn(o.DiskID) {
		room -= float64(c.JournalFiles.Bytes)
	}
	return room
}

// computeDiskPart returns the server's part of the live data on its disk. Servers that share a disk divide its
// free space in this proportion. Otherwise their floors would leave no room for each other's garbage.
func (c *Peers) computeDiskPart(s *Server) float64 {
	var others float64
	for i := range c.Servers {
		other := &c.Servers[i]
		sharesDisk := s.Occupancy.DiskID != 0 && other.Occupancy.DiskID == s.Occupancy.DiskID
		if other != s && sharesDisk && c.Members.Has(other) {
			others += other.DiskBounds.size
		}
	}
	if others == 0 {
		return 1
	}
	return s.DiskBounds.size / (s.DiskBounds.size + others)
}
