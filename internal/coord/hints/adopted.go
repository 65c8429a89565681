package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
)

// RestoreAdopted takes the row of the latest adoption as the journal had it at the router's start.
// It reports whether the row is valid.
func (c *History) RestoreAdopted(b []byte) bool {
	if len(b) != AdoptedSize {
		return false
	}
	a := &c.Adopted
	copy(a.Cluster[:], b)
	copy(a.Journal[:], b[16:])
	a.Router = binary.LittleEndian.Uint16(b[32:])
	a.Shift, a.Epoch = binary.LittleEndian.Uint64(b[34:]), binary.LittleEndian.Uint64(b[42:])
	a.Through, a.At = binary.LittleEndian.Uint64(b[50:]), int64(binary.LittleEndian.Uint64(b[58:]))
	return true
}

// Assume gives this router the cluster, the journal's name and the router id that it has had since
// the latest adoption.
func (c *History) Assume() {
	if a := &c.Adopted; a.Epoch != 0 {
		c.Config.Cluster, c.Config.Journal, c.Config.Router = a.Cluster, a.Journal, a.Router
	}
}

// Doubtful reports whether an entry with this version may not be the newest that was acknowledged.
// That is so after an adoption: the journal that was lost may have known better. So the entry can't
// speak for its key until all copies of the partition were found equal.
func (c *History) Doubtful(p kv.Partition, v kv.Version) bool {
	return c.Adopted.Epoch != 0 && v.Seq <= c.Adopted.Through && c.Suspect.since(0, p)
}

// Adopt takes over the servers of a lost journal. This router is another one from then on, and all versions
// so far are suspect.
func (c *History) Adopt(a Adopted) {
	c.Adopted = a
	c.Assume()
	c.Hints.Begin(a.Epoch)
	c.Journal.Put(rows.AdoptedKey, a.Append(c.Journal.RowBuf[:0]))
}

// Adopted is the journal's row of the latest adoption. It says who the router is since then, in the
// place of what its volume was made with.
type Adopted struct {
	Cluster kv.ID
	Journal kv.ID
	Router  uint16
	Shift   uint64 // is added to the epoch that the volume counts by itself
	Epoch   uint64 // the first epoch after the adoption; 0 = there was none
	Through uint64 // Seq: versions up to it are from before the adoption
	At      int64  // Unix milliseconds
}

// AdoptedSize is the length of the encoded row in bytes.
const AdoptedSize = 16 + 16 + 2 + 4*8

// Append encodes the row in AdoptedSize bytes: its fields in their order, numbers little-endian.
func (a *Adopted) Append(b []byte) []byte {
	b = append(append(b, a.Cluster[:]...), a.Journal[:]...)
	b = binary.LittleEndian.AppendUint16(b, a.Router)
	b = binary.LittleEndian.AppendUint64(b, a.Shift)
	b = binary.LittleEndian.AppendUint64(b, a.Epoch)
	b = binary.LittleEndian.AppendUint64(b, a.Through)
	return binary.LittleEndian.AppendUint64(b, uint64(a.At))
}
