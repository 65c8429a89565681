package wire

// Occupancy lets the router tell a server's live data from its garbage, and from other files on its disk. It
// follows the Census since OccupancyProtocol. A MemoryLimit or DiskReserve of 0 is unknown.
type Occupancy struct {
	Records      uint64 // records other than tombstones; some may have expired
	RecordMemory uint64 // bytes of memory for the keys of those records
	MemoryLimit  uint64 // bytes of memory for all keys
	DiskRoom     uint64 // bytes that the log may take: its present size, and the free space above the reserve
	DiskReserve  uint64 // bytes that the server keeps free; compaction is urgent below twice as many
}

const occupancySize = 5 * 8

// AppendOccupancy encodes o.
func AppendOccupancy(dst []byte, o *Occupancy) []byte {
	for _, n := range [...]uint64{o.Records, o.RecordMemory, o.MemoryLimit, o.DiskRoom, o.DiskReserve} {
		dst = le.AppendUint64(dst, n)
	}
	return dst
}

// NextOccupancy decodes an Occupancy into o and returns the rest.
func NextOccupancy(b []byte, o *Occupancy) (rest []byte, ok bool) {
	if len(b) < occupancySize {
		return nil, false
	}
	*o = Occupancy{le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:]), le.Uint64(b[24:]), le.Uint64(b[32:])}
	return b[occupancySize:], true
}
