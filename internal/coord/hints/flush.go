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

// Flush is the latest flush of a database. Records of the database with this version or an older
// one count as absent from now on, whoever still has them. A client may see that only after the
// journal has synced the flush. Otherwise a crash could bring the records back.
type Flush struct {
	Version kv.Version
	Seq     uint64 // of the journal: the flush is durable once this is synced
}

// Flush empties a database for the operation o, which has to wait for the journal. After that,
// TellFlush tells the servers.
func (c *Hints) Flush(o *copies.Write, db kv.DB) {
	c.flushTo(db, c.NextVersion())
	o.WaitSeq = c.Journal.Seq
}

func (c *Hints) flushTo(db kv.DB, v kv.Version) {
	f := &c.Flushes[db]
	f.Version = v
	c.Journal.Put(c.Journal.NumberedKey(rows.FlushRows, uint16(db)), v.Append(c.Journal.RowBuf[:0]))
	c.dropFlushed(db)
	f.Seq, c.FlushSeq = c.Journal.Seq, c.Journal.Seq
	c.Emptied(db)
	c.Event(step.Event{Kind: step.EventFlush, DB: db, Version: v})
}

// TellFlush sends a database's flush to all servers that are connected, if the journal has synced
// it. Before that they must not know: a crash could make the router forget a flush that some of
// them have carried out.
func (c *Hints) TellFlush(db kv.DB) {
	if !c.Flushes[db].Durable(c.Journal.Synced) {
		return // another one has followed, and will be told when it is durable
	}
	for i := range c.Peers.Servers {
		if s := &c.Peers.Servers[i]; s.Phase == peers.SessionReady {
			c.SendFlush(s, db)
		}
	}
	c.Peers.RefreshStates()
}

// Durable reports whether the database was ever flushed, and the journal has synced that. synced is
// the journal's sequence up to which it is synced.
func (f *Flush) Durable(synced uint64) bool {
	return !f.Version.IsZero() && f.Seq <= synced
}

// dropFlushed ends all entries of a database that has just been flushed. In the journal their
// deletes come after the flush, so a crash can't leave it with neither.
func (c *Hints) dropFlushed(db kv.DB) {
	for p := range kv.Partition(kv.Partitions) {
		for s := range c.Table.All(p) {
			if s.DB == db {
				c.endFlushed(s)
			}
		}
	}
}

// endFlushed ends the note of a record that was flushed.
func (c *Hints) endFlushed(s *reqtable.Slot) {
	c.dropEntry(s)
	c.Counts.Flushed++
}

// SendFlush sends a database's flush to one server. It does so even if the server's lane is full: a
// server that was not told would not be in sync.
func (c *Hints) SendFlush(s *peers.Server, db kv.DB) {
	c.Peers.Send(s, &wire.Frame{Type: wire.Flush, DB: db, Version: c.Flushes[db].Version}, peers.Call{From: peers.ByFlush.Number(0)})
	s.FlushOwed++
}

// MergeFlushes takes over flushes that this journal does not have and servers know of, because
// another journal had them that was lost. table is encoded by wire.AppendFlush.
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

// RestoreFlush takes a flush's row as the journal had it at the router's start. k is the row's key
// without its first byte. It reports whether the row is valid.
func (c *Hints) RestoreFlush(k, b []byte) bool {
	if len(k) != 2 || len(b) != kv.VersionSize || int(binary.BigEndian.Uint16(k)) >= len(c.Flushes) {
		return false
	}
	c.Flushes[binary.BigEndian.Uint16(k)].Version = kv.DecodeVersion(b)
	return true
}
