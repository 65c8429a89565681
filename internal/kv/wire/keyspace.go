package wire

import "github.com/distributedstorage/ds/internal/kv"

// Keyspace is how many live records a database has, how many of them have an expiry, and how many
// bytes their keys and values have.
type Keyspace struct {
	DB                   kv.DB
	Keys, Expires, Bytes uint64
}

// Add adds the counts of o.
func (k *Keyspace) Add(o *Keyspace) {
	k.Keys += o.Keys
	k.Expires += o.Expires
	k.Bytes += o.Bytes
}

// AppendPartitions appends a set of partitions to the Value of a Victims or a Heartbeat: a bit for each,
// the lowest first.
func AppendPartitions(dst []byte, has func(kv.Partition) bool) []byte {
	from := len(dst)
	dst = append(dst, make([]byte, kv.Partitions/8)...)
	for p := range kv.Partition(kv.Partitions) {
		if has(p) {
			dst[from+int(p/8)] |= 1 << (p % 8)
		}
	}
	return dst
}

// HasPartition reports whether the partition is in the set.
func HasPartition(set []byte, p kv.Partition) bool {
	return int(p/8) < len(set) && set[p/8]>>(p%8)&1 == 1
}

const keyspaceSize = 2 + 3*8

// AppendKeyspace appends a database to the Value of a HeartbeatReply.
func AppendKeyspace(dst []byte, k *Keyspace) []byte {
	dst = le.AppendUint16(dst, uint16(k.DB))
	dst = le.AppendUint64(dst, k.Keys)
	dst = le.AppendUint64(dst, k.Expires)
	return le.AppendUint64(dst, k.Bytes)
}

// NextKeyspace reads the first database of a HeartbeatReply into k and returns the rest.
func NextKeyspace(b []byte, k *Keyspace) (rest []byte, ok bool) {
	if len(b) < keyspaceSize {
		return nil, false
	}
	k.DB, k.Keys, k.Expires, k.Bytes = kv.DB(le.Uint16(b)), le.Uint64(b[2:]), le.Uint64(b[10:]), le.Uint64(b[18:])
	return b[keyspaceSize:], true
}

// Counts reports whether the keys of a partition count, by the Value of a Heartbeat. Without one all do.
func Counts(set []byte, p kv.Partition) bool { return len(set) == 0 || HasPartition(set, p) }

// Space is what a server has room for, in bytes.
type Space struct {
	Keys         uint64 // the memory that its keys take
	Memory, Disk uint64 // what is free for more keys, and for their records
}

// Census is how the Value of a HeartbeatReply begins, from PlacesProtocol on. The databases follow.
type Census struct {
	Space
	Partitions uint16 // how many the Heartbeat has named; Unnamed: it had no Value
}

// Unnamed means that a server has counted whatever it has.
const Unnamed = 1<<16 - 1

const censusSize = 3*8 + 2

// AppendCensus encodes c.
func AppendCensus(dst []byte, c *Census) []byte {
	dst = le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, c.Keys), c.Memory), c.Disk)
	return le.AppendUint16(dst, c.Partitions)
}

// NextCensus reads what AppendCensus wrote into c and returns the rest.
func NextCensus(b []byte, c *Census) (rest []byte, ok bool) {
	if len(b) < censusSize {
		return nil, false
	}
	c.Keys, c.Memory, c.Disk, c.Partitions = le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:]), le.Uint16(b[24:])
	return b[censusSize:], true
}
