package healing

import (
	"github.com/distributedstorage/ds/internal/coord/listmerge"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A server that comes back may have missed much of a partition. Then it is paid in pages, which
// costs a third of single payments. A job lists the records of another copy, as for a filling. It
// passes those on that the server is owed, as its notes name them. When the server has synced a
// page, all notes of it end. What is left is paid one by one: the other copy may lack a record, or
// have a newer one by now.

// listedPerOwed is how many records may be listed for each that is owed.
const listedPerOwed = 8

// PayInPages chooses the partitions in which a server that has just come back is paid in pages.
func (c *Healing) PayInPages(s *peers.Server) {
	for p, copy := range c.Places.PartitionsOf(s.Number) {
		n, most := c.Hints.Table.Owed(p, copy), uint32(0)
		for _, records := range c.Sweep.parts[p].records {
			most = max(most, records)
		}
		if n >= max(1, c.Config.PageNotes) && most <= listedPerOwed*n {
			c.Hints.Partitions.Owing.Add(p) // the next tick begins with them
		}
	}
}

// nextPaid makes jb the job that pays the notes of a partition, and reports whether it may begin. If
// a copy that is owed some can't take them now, it is tried again at the next tick. If no other copy
// can be asked for the records, they are paid one by one. So is what the other copy is owed itself,
// and what a server is owed that hangs: the others don't wait for it.
func (c *Healing) nextPaid(jb *job, p kv.Partition) bool {
	f, ready := filling{from: -1, at: kv.Cursor{Hash: p.First()}, more: true, pays: true}, true
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); c.Peers.TakesRepairs(s) && !s.Hangs() && (f.from < 0 || c.Hints.Table.Owed(p, i) < c.Hints.Table.Owed(p, f.from)) {
			f.from = i
		}
	}
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); i != f.from && c.Hints.Table.Owed(p, i) > 0 && s.Phase == peers.SessionReady && !s.Leaves && !s.Hangs() && s.Room == wire.RoomAvailable {
			f.to |= 1 << i
			ready = ready && c.Peers.Takes(s)
		}
	}
	if f.from < 0 || f.to == 0 {
		c.Hints.Partitions.Owing.Remove(p)
		return false
	}
	if !ready {
		return false
	}
	// It ends after the filling: the next sweep compares the copies.
	*jb = job{active: true, partition: p, gen: jb.gen, copies: f.to | 1<<f.from, checks: 1, fill: f, walk: listmerge.Walk{Pages: jb.walk.Pages}, keys: jb.keys[:0], page: jb.page}
	return true
}

// endFilling ends the filling of a job, if it has one.
func (c *Healing) endFilling(jb *job) {
	if jb.fill.pays {
		c.Hints.Partitions.Owing.Remove(jb.partition)
	}
	jb.fill = filling{}
}

// owedOf returns the records of a page that are noted as owed to the copies which are filled. They
// are sent in the same step. So, as with single payments, nothing newer than the note can have been
// forgotten.
func (c *Healing) owedOf(jb *job, page []byte) []byte {
	jb.page = jb.page[:0]
	var e wire.Entry
	var slot reqtable.Slot
	for value, rest, has, ok := wire.NextRecord(page, &e); ok; value, rest, has, ok = wire.NextRecord(rest, &e) {
		n := c.Hints.Table.Find(e.DB, kv.HashKey(e.DB, e.Key), e.Key, &slot)
		if has && n != nil && n.Owed&jb.fill.to != 0 && n.Head == e.Head && !c.Payments.unsent(n) {
			jb.page = append(wire.AppendRecord(jb.page, &e), value...)
		}
	}
	return jb.page
}
