package healing

import (
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A filling is the quick first part of a job whose partition is nearly empty on a marked copy, such
// as that of a server with a new disk. Whole pages of records go from an unmarked copy to the marked
// one, as they are. Then the job lists and repairs what is left, as always.
//
// A page may be out of date when it arrives. Say that it has version 1 of a key, which was deleted
// meanwhile by version 2. The marked copy has got version 2 like any other write, and keeps it. So
// it must not forget that delete before the page is there: see forgetPast. Its mark does not see to
// that, for it may end before: a third copy may equal the marked one while the page is on its way.
type filling struct {
	to   reqtable.Copies // lack the records; none: there is nothing to fill
	from int             // the copy that has them
	at   kv.Cursor       // behind the last record that was asked for
	more bool            // the copy has records behind that
	pays bool            // only records are sent that notes say are owed: see early_correction_bulk.go
}

const (
	// fillBytes is the length of a page, for each key that may be under repair at a time, and
	// fillMost is the longest page.
	fillBytes = 1 << 10
	fillMost  = 128 << 10
)

// sparse is the copies that have less than half of the records of another.
func (m *comparison) sparse() (few reqtable.Copies) {
	most := uint32(0)
	for i, n := range m.records {
		if m.answered.Has(i) {
			most = max(most, n)
		}
	}
	for i, n := range m.records {
		if m.answered.Has(i) && 2*n < most {
			few |= 1 << i
		}
	}
	return few
}

// fillingOf decides whether a job begins with a filling. It does if the latest comparison found that
// a marked copy is sparse, and there is an unmarked copy that is not.
func (c *Healing) fillingOf(jb *job) (f filling) {
	sparse := c.Jobs.sparse[jb.partition]
	from := jb.copies & c.Hints.RepairSources(jb.partition) &^ sparse
	if from == 0 {
		return filling{}
	}
	for i := range c.AllCopies(jb.partition).All() {
		if (jb.copies & sparse & c.Peers.DirtyCopies(jb.partition)).Has(i) && c.Peers.ServerOf(jb.partition, i).Room == wire.RoomAvailable {
			f.to |= 1 << i
		}
	}
	f.from, f.at, f.more = from.First(), kv.Cursor{Hash: jb.partition.First()}, true
	return f
}

// filling reports whether records of the partition are on their way in pages.
func (j *Jobs) filling(p kv.Partition) bool {
	for i := range j.list {
		if jb := &j.list[i]; jb.active && jb.partition == p && jb.fill.to != 0 {
			return true
		}
	}
	return false
}

// fillJob asks for the next page of records.
func (c *Healing) fillJob(number int, jb *job) {
	f := &jb.fill
	if !f.more {
		c.endFilling(jb)
		c.runJob(number, jb)
		return
	}
	limit := min(fillBytes*c.jobEffort(), fillMost)
	c.askCopies(number, jb, 1<<f.from, wire.Frame{
		Type: wire.List, Code: wire.ListRecords, NoSync: true, Partition: jb.partition, Limit: uint32(limit),
		DB: f.at.DB, Hash: f.at.Hash, Key: f.at.Key,
	})
}

// fillListed passes a page of records on to the copies that lack them.
func (c *Healing) fillListed(number int, jb *job, page *wire.Frame) {
	f := &jb.fill
	var e wire.Entry
	for _, rest, _, ok := wire.NextRecord(page.Value, &e); ok; _, rest, _, ok = wire.NextRecord(rest, &e) {
	}
	if f.more = page.More; e.Head.Exists() { // the last record
		f.at.Pass(e.DB, kv.HashKey(e.DB, e.Key), e.Key)
		records := page.Value
		if f.pays {
			records = c.owedOf(jb, records)
		}
		if len(records) > 0 {
			c.askCopies(number, jb, f.to, wire.Frame{Type: wire.Fill, NoSync: !f.pays, Partition: jb.partition, Value: records})
		}
	}
}

// filled takes the word of a copy that it has written a page of records.
func (c *Healing) filled(jb *job, copy int, s *peers.Server, f *wire.Frame) {
	switch {
	case !jb.fill.pays:
		c.Event(step.Event{Kind: step.EventFilled, Server: s.Number, Partition: jb.partition, N: int64(f.Count)})
	case f.Code == wire.FillWhole && !f.NoSync:
		c.Hints.ConfirmPage(jb.partition, copy, jb.page)
	}
}
