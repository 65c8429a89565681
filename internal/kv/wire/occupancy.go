package wire

// Occupancy lets the router tell a server's live data from its garbage, and from other files on its disk. It
// follows the Census since OccupancyProtocol. A MemoryLimit or DiskReserve of 0 is unknown.
type Occupancy struct {
	Records      uint64 // records other than tombstones; some may have expired
	RecordMemory uint64 // bytes of memory for the keys of those records
	MemoryLimit  uint64 // bytes of memory for all keys
	DiskRoom     uint64 // bytes that the log may take: its present size, and the free space above the reserve
	DiskReserve  uint64 // bytes that the server keeps free; compaction is urgent below twice as many
	DiskSize     uint64 // bytes of the whole file system, less the server's checkpoints; 0 before DiskProtocol
	DiskID       uint64 // equal for servers that share a file system; 0 if unknown, and before DiskProtocol
}

// listFields returns the fields that a protocol encodes, in their order.
func (o *Occupancy) listFields(protocol uint16) []*uint64 {
	fields := []*uint64{&o.Records, &o.RecordMemory, &o.MemoryLimit, &o.DiskRoom, &o.DiskReserve}
	if protocol >= DiskProtocol {
		fields = append(fields, &o.DiskSize, &o.DiskID)
	}
	return fields
}

// AppendOccupancy encodes o.
func AppendOccupancy(dst []byte, o *Occupancy, protocol uint16) []byte {
	for _, n := range o.listFields(protocol) {
		dst = le.AppendUint64(dst, *n)
	}
	return dst
}

// NextOccupancy decodes an Occupancy into o and returns the rest.
func NextOccupancy(b []byte, o *Occupancy, protocol uint16) (rest []byte, ok bool) {
	*o = Occupancy{}
	fields := o.listFields(protocol)
	if len(b) < 8*len(fields) {
		return nil, false
	}
	for _, n := range fields {
		*n, b = le.Uint64(b), b[8:]
	}
	return b, true
}
