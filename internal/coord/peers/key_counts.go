package peers

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// How much the store holds is worked out from the answers to heartbeats. Each server has counted the keys in
// so many partitions. The sum of all, divided by that, is what one partition has.
//
// Once copies have moved, a server may have a part of one that joins, and all of one that has left. So it is
// told in which partitions to count. Otherwise the store would seem fuller than it is, and evict keys.

// toCount is the Value of a heartbeat: the server's copies that are not marked.
func (c *Peers) toCount(s *Server) []byte {
	if s.Protocol < wire.PlacesProtocol || c.Layout.Version.IsZero() {
		return nil
	}
	whole := c.Members.Parts[s.Number]
	for p := kv.Partition(0); p < kv.Partitions && s.DirtyCount > 0; p++ {
		if s.IsDirty(p) {
			whole.Remove(p)
		}
	}
	return whole.Append(nil)
}

// Count takes a server's answer to a heartbeat, and works out Stored anew. If no server can tell, that stays
// as it is.
func (c *Peers) Count(s *Server, f *wire.Frame) {
	census, list := wire.Census{Partitions: wire.Unnamed}, f.Value
	if s.Protocol >= wire.PlacesProtocol {
		list, s.Measured = wire.NextCensus(list, &census)
	}
	s.Memory, s.Disk, s.Space, s.Keyspace = f.Memory, f.Disk, census.Space, append(s.Keyspace[:0], list...)
	switch {
	case census.Partitions != wire.Unnamed:
		s.Counted = int(census.Partitions)
	case s.DirtyCount > 0:
		s.Counted = 0
	default:
		s.Counted = c.Members.Held(s.Number)
	}
	if c.counted() > 0 {
		c.Stored = total(c.AppendKeyspace(nil))
	}
}

// tells reports whether what the server has counted says something about the store.
func (s *Server) tells() bool { return s.Phase == SessionReady && s.Counted > 0 }

// counted is in how many copies of partitions servers have counted.
func (c *Peers) counted() (copies uint64) {
	for i := range c.Servers {
		if s := &c.Servers[i]; s.tells() {
			copies += uint64(s.Counted)
		}
	}
	return copies
}

// AppendKeyspace encodes how many keys each database has, as of the last heartbeats.
func (c *Peers) AppendKeyspace(b []byte) []byte {
	all, copies := make([]wire.Keyspace, c.Config.Geometry.Databases), c.counted()
	for i := range c.Servers {
		s := &c.Servers[i]
		var k wire.Keyspace
		for rest, ok := wire.NextKeyspace(s.Keyspace, &k); ok && s.tells(); rest, ok = wire.NextKeyspace(rest, &k) {
			if int(k.DB) < len(all) {
				all[k.DB].Add(&k)
			}
		}
	}
	once := func(n uint64) uint64 { return (n*kv.Partitions + copies/2) / copies }
	for db, k := range all {
		if k.Keys > 0 {
			b = wire.AppendKeyspace(b, &wire.Keyspace{DB: kv.DB(db), Keys: once(k.Keys), Expires: once(k.Expires), Bytes: once(k.Bytes)})
		}
	}
	return b
}

// total is the sum of a list of databases.
func total(list []byte) (sum wire.Keyspace) {
	var k wire.Keyspace
	for rest, ok := wire.NextKeyspace(list, &k); ok; rest, ok = wire.NextKeyspace(rest, &k) {
		sum.Add(&k)
	}
	return sum
}

// recordOverhead is what a record takes of a disk beside its key and value, in bytes.
const recordOverhead = 107

// Needs is about how many bytes of memory and of disk so many copies of partitions take.
func (c *Peers) Needs(copies int) (memory, disk uint64) {
	for i := range c.Servers {
		if s := &c.Servers[i]; s.tells() {
			memory += s.Space.Keys
		}
	}
	n := uint64(copies)
	return memory * n / max(1, c.counted()), (c.Stored.Bytes + recordOverhead*c.Stored.Keys) * n / kv.Partitions
}
