package serverdisk

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/keydir"
)

// Limits is the bytes that the model's records may take. The zero value means no limits.
type Limits struct {
	Memory, Disk int64
	OtherFiles   int64  // bytes of Disk that other programs take
	Checkpoints  bool   // each record, even a tombstone, takes as many bytes of the room as of memory
	ID           uint64 // see wire.Occupancy.DiskID
}

// measure returns the capacity of a store within these limits. Its disk is compacted at once.
func (l Limits) measure(s replica.Store) replica.Capacity {
	const entryBytes, reserveDivisor = 17, 16
	room, reserve := max(0, l.Disk-l.OtherFiles), l.Disk/reserveDivisor+1
	o := wire.Occupancy{
		MemoryLimit: uint64(l.Memory), DiskRoom: uint64(room), DiskReserve: uint64(reserve),
		DiskSize: uint64(l.Disk + reserve), DiskID: l.ID,
	}
	var memory, disk int64
	var e wire.Entry
	for p := range kv.Partition(kv.Partitions) {
		if s.Digest(p).Records == 0 {
			continue
		}
		list, _, _ := s.Scan(p, kv.Cursor{Hash: p.First()}, nil, math.MaxInt)
		for rest, ok := wire.NextEntry(list, &e); ok; rest, ok = wire.NextEntry(rest, &e) {
			memory += keydir.SizeOf(e.Key)
			if e.Head.Kind == kv.Live {
				o.Records++
				o.RecordMemory += uint64(keydir.SizeOf(e.Key))
				disk += int64(len(e.Key)) + int64(e.Head.Length) + entryBytes
			}
		}
	}
	if l.Checkpoints {
		room = max(0, room-memory)
		o.DiskRoom = uint64(room)
	}
	space := wire.Space{Keys: uint64(memory), Memory: uint64(max(0, l.Memory-memory)), Disk: uint64(max(0, room-disk))}
	c := replica.Capacity{Space: space, Occupancy: o}
	if space.Memory == 0 || space.Disk == 0 {
		c.Accepts = wire.CapacityLow
	}
	return c
}
