package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
)

// maxSuspects is how many intervals there may be. When there would be more, the two oldest become
// one.
const maxSuspects = 8

// Interval is a range of versions that a crash of the router has left unsettled. One copy may have
// one of them that the others lack, and no note says so.
//
// When the router starts, the journal says up to which version all were settled (low), and up to
// which version there can be any (high). After an orderly end the two are equal.
type Interval struct {
	low, high uint64                // Seq of the versions: low < Seq <= high
	doubted   reqtable.PartitionSet // where they are not settled yet
	changed   bool                  // since it was written to the journal
}

// Suspects are the intervals of all crashes of the router, until comparisons have settled them.
type Suspects struct{ List []Interval }

// Has reports whether this version may be unsettled in the partition.
func (s *Suspects) Has(p kv.Partition, v kv.Version) bool {
	for i := range s.List {
		iv := &s.List[i]
		if iv.low < v.Seq && v.Seq <= iv.high && iv.doubted.Has(p) {
			return true
		}
	}
	return false
}

// Any reports whether any version may be unsettled in the partition.
func (s *Suspects) Any(p kv.Partition) bool {
	for i := range s.List {
		if s.List[i].doubted.Has(p) {
			return true
		}
	}
	return false
}

// since reports whether the partition is still doubted in the interval that begins at low.
func (s *Suspects) since(low uint64, p kv.Partition) bool {
	for i := range s.List {
		if s.List[i].low == low && s.List[i].doubted.Has(p) {
			return true
		}
	}
	return false
}

// Restore takes an interval's row as the journal had it at the router's start. k is the row's key
// without its first byte. It reports whether the row is valid.
func (s *Suspects) Restore(k, b []byte) bool {
	if len(k) != 8 || len(b) != 8+kv.Partitions/8 {
		return false
	}
	iv := Interval{low: binary.BigEndian.Uint64(k), high: binary.LittleEndian.Uint64(b)}
	for i := range iv.doubted {
		iv.doubted[i] = binary.LittleEndian.Uint64(b[8+8*i:])
	}
	s.List = append(s.List, iv)
	return true
}

// addSuspect makes the versions with low < Seq <= high suspect in all partitions, and writes that
// to the journal.
func (c *History) addSuspect(low, high uint64) {
	iv := Interval{low: low, high: high}
	for i := range iv.doubted {
		iv.doubted[i] = ^uint64(0)
	}
	if list := c.Suspect.List; len(list) >= maxSuspects {
		c.Journal.Del(c.Journal.LongKey(rows.SuspectRows, list[1].low))
		list[0].high = max(list[0].high, list[1].high)
		list[0].low = min(list[0].low, list[1].low)
		for i := range list[0].doubted {
			list[0].doubted[i] |= list[1].doubted[i]
		}
		c.putSuspect(&list[0])
		c.Suspect.List = append(list[:1], list[2:]...)
	}
	c.Suspect.List = append(c.Suspect.List, iv)
	c.putSuspect(&iv)
}

// DoubtAll makes all versions up to the Seq high suspect, in the place of the intervals so far. An
// adoption does that, because it trusts no copy.
func (c *History) DoubtAll(high uint64) {
	for i := range c.Suspect.List {
		c.Journal.Del(c.Journal.LongKey(rows.SuspectRows, c.Suspect.List[i].low))
	}
	c.Suspect.List = c.Suspect.List[:0]
	c.addSuspect(0, high)
}

// putSuspect writes an interval to the journal.
func (c *History) putSuspect(iv *Interval) {
	row := binary.LittleEndian.AppendUint64(c.Journal.RowBuf[:0], iv.high)
	for _, w := range iv.doubted {
		row = binary.LittleEndian.AppendUint64(row, w)
	}
	c.Journal.Put(c.Journal.LongKey(rows.SuspectRows, iv.low), row)
	iv.changed = false
}

// ProveSuspects ends all doubts about a partition whose copies were found equal. Equal copies can
// all lack a record that only the journal has, so they are owed such records first.
//
// relaxed are the copies whose digest may not have been synced. There must be none (invariant 5).
func (c *History) ProveSuspects(p kv.Partition, relaxed reqtable.Copies) {
	c.noteSuspects(p)
	for i := range c.Suspect.List {
		iv := &c.Suspect.List[i]
		if iv.low == 0 && c.Adopted.Epoch != 0 && c.Hints.Table.PartLen(p) > 0 {
			continue // its entries are from before the adoption, and may be older than the copies
		}
		if iv.doubted.Has(p) {
			AssertSynced(relaxed)
			iv.doubted.Remove(p)
			iv.changed = true
			c.lag.changed = true
		}
	}
}

// saveSuspects writes to the journal which doubts have ended. That may come late: if a partition is
// still suspect on disk, the next start has it compared once more.
func (c *History) saveSuspects() {
	kept := c.Suspect.List[:0]
	for i := range c.Suspect.List {
		iv := &c.Suspect.List[i]
		switch {
		case iv.doubted.Empty():
			c.Journal.Del(c.Journal.LongKey(rows.SuspectRows, iv.low))
			continue
		case iv.changed:
			c.putSuspect(iv)
		}
		kept = append(kept, *iv)
	}
	c.Suspect.List = kept
}

// noteSuspects has every copy owed the partition's entries with suspect versions, unless it is
// known to hold them.
func (c *History) noteSuspects(p kv.Partition) {
	for e := range c.Hints.Table.All(p) {
		if c.Suspect.Has(p, e.Head.Version) {
			c.Hints.owe(e, c.AllCopies(p))
		}
	}
}
