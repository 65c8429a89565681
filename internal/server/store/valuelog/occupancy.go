package valuelog

import (
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// measureOccupancy returns the figures from which the router decides whether a cache must evict keys.
func (s *Store) measureOccupancy() wire.Occupancy {
	s.quota.PollDisk()
	reserved := reservedSegments * s.log.segmentSize(0)
	reclaimable := s.maintenance.trimmableBytes() + hostfs.Borrowed(s.diskID).Load()
	room := s.quota.ComputeDiskRoom(s.log.used + reclaimable + max(0, s.log.pool.spareBytes()-reserved))
	// Segments that are being deleted are neither spare nor free, so the room does not fall meanwhile. It must still
	// rise with the free space, because the router subtracts the other servers' part of that.
	if s.log.pool.deletion.busy {
		room = max(room, s.diskRoom)
	}
	s.diskRoom = room
	// The router takes the difference between the disk's size and the room for other programs' files.
	usable := max(s.quota.DiskSize()-s.maintenance.checkpointer.fileBytes(), s.quota.DiskReserve())
	return wire.Occupancy{
		Records: s.keydir.Live(), RecordMemory: uint64(s.keydir.LiveSize()), MemoryLimit: uint64(s.quota.MemoryLimit()),
		DiskRoom: uint64(s.diskRoom), DiskReserve: uint64(s.quota.DiskReserve()),
		DiskSize: uint64(usable), DiskID: s.diskID,
	}
}
