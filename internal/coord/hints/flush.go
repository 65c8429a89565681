package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Flush is a database's latest FLUSHDB. Records up to its version count as absent, wherever they are still
// stored. Clients may observe that only after the journal has synced the flush, or a crash could resurrect
// the records.
type Flush struct {
	Version kv.Version
	Seq     uint64 // journal sequence at which the flush is durable
}

// FlushOf returns the latest flush of a database. Hidden databases are never flushed.
func (c *Hints) FlushOf(db kv.DB) Flush {
	if int(db) >= len(c.Flushes) {
		return Flush{}
	}
	return c.Flushes[db]
}

// Flush empties a database on behalf of o, which must then wait for the journal. After that, call
// BroadcastFlush.
func (c *Hints) Flush(o *copies.Write, db kv.DB) {
	c.flushTo(db, c.Versions.NextVersion())
	o.WaitSeq = c.Journal.Seq
}

func (c *Hints) flushTo(db kv.DB, v kv.Version) {
	f := &c.Flushes[db]
	f.Version = v
	c.Journal.Put(c.Journal.NumberedKey(rows.FlushRows, uint16(db)), v.Append(c.Journal.RowBuf[:0]))
	c.dropFlushed(db)
	f.Seq, c.FlushSeq = c.Journal.Seq, c.Journal.Seq
	c.OnFlush(db)
	c.Event(step.Event{Kind: step.EventFlush, DB: db, Version: v})
	c.Effects.Written++
	c.Effects.Flushed++
}

// BroadcastFlush sends a database's flush to all connected servers, if the journal has synced it. Any
// earlier, a crash could make the router forget a flush that some servers have executed.
func (c *Hints) BroadcastFlush(db kv.DB) {
	if !c.Flushes[db].Durable(c.Journal.Synced) {
		return // a later flush will be broadcast once it is durable
	}
	for i := range c.Peers.Servers {
		if s := &c.Peers.Servers[i]; s.Phase == peers.SessionReady {
			c.SendFlush(s, db)
		}
	}
	c.Peers.DropCounts(db)
	c.Peers.RefreshStates()
}

// Durable reports whether the database was ever flushed and the journal, synced up to synced, has that on
// disk.
func (f *Flush) Durable(synced uint64) bool {
	return !f.Version.IsZero() && f.Seq <= synced
}

// dropFlushed removes all entries of a database that was just flushed. Their deletes follow the flush in
// the journal, so a crash cannot lose both.
func (c *Hints) dropFlushed(db kv.DB) {
	for p := range kv.Partition(kv.Partitions) {
		for s := range c.Table.All(p) {
			if s.DB == db {
				c.endFlushed(s)
			}
		}
	}
}

// endFlushed removes the hint of a flushed record.
func (c *Hints) endFlushed(s *reqtable.Slot) {
	c.dropEntry(s)
	c.Counts.Flushed++
}

// SendFlush sends a database's flush to one server, even if its lane is full, because the server would
// otherwise be out of sync.
func (c *Hints) SendFlush(s *peers.Server, db kv.DB) {
	c.Peers.Send(s, &wire.Frame{Type: wire.Flush, DB: db, Version: c.Flushes[db].Version}, peers.Call{From: peers.ByFlush.Number(0)})
	s.PendingFlushes++
}

// MergeFlushes imports flushes that servers learned from a lost journal. table is encoded by
// wire.AppendFlush.
func (c *Hints) MergeFlushes(table []byte) {
	for rest := table; len(rest) > 0; {
		db, v, tail, ok := wire.NextFlush(rest)
		if !ok || int(db) >= len(c.Flushes) {
			return
		}
		if v.Compare(c.Flushes[db].Version) > 0 {
			c.flushTo(db, v)
		}
		rest = tail
	}
}

// RestoreFlush loads a flush's journal row at startup, and reports whether it is valid. k is the row's key
// without the kind byte.
func (c *Hints) RestoreFlush(k, b []byte) bool {
	if len(k) != 2 || len(b) != kv.VersionSize || int(binary.BigEndian.Uint16(k)) >= len(c.Flushes) {
		return false
	}
	c.Flushes[binary.BigEndian.Uint16(k)].Version = kv.DecodeVersion(b)
	return true
}
