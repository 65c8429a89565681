package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// putEntry writes a request table entry to the journal. Its value has a separate row.
func (c *Hints) putEntry(s *reqtable.Slot) {
	if !c.separate(s) {
		c.putEntryRow(s)
	}
}

// putEntryRow is putEntry for an entry that is in no group row.
func (c *Hints) putEntryRow(s *reqtable.Slot) {
	var row [rows.EntrySize]byte
	c.Journal.Put(c.EntryKey(s), appendEntry(row[:0], s))
}

// MeasureRows returns the number of rows of a hint for o's record, and the bytes that the journal copies for them.
func MeasureRows(o *copies.Write) (count, bytes int) {
	key := rows.HintKeyOverhead + len(o.Key)
	switch {
	case o.Head.Kind != kv.Live:
		return 1, key + rows.EntrySize
	case o.Frozen || len(o.Value) > wire.LargeValue:
		return 2, 2*key + rows.EntrySize
	}
	return 2, 2*key + rows.EntrySize + len(o.Value)
}

func appendEntry(b []byte, s *reqtable.Slot) []byte {
	return append(s.Head.Append(b), byte(s.Owed), byte(s.Acked), status.BoolByte(s.Record))
}

// EntryKey returns the journal key of an entry's row. It is valid until the next row key is built.
func (c *Hints) EntryKey(s *reqtable.Slot) []byte {
	return c.Journal.HintKey(rows.EntryRows, s.DB, s.Hash, c.Table.Key(s))
}

// ValueKey is EntryKey for the row that holds the entry's value.
func (c *Hints) ValueKey(s *reqtable.Slot) []byte {
	return c.Journal.HintKey(rows.ValueRows, s.DB, s.Hash, c.Table.Key(s))
}

// ReadValue requests an entry's value from the journal. The result's token carries from and gen.
func (c *Hints) ReadValue(s *reqtable.Slot, from peers.From, gen uint32) {
	c.separate(s)
	c.Effects.JournalReads = append(c.Effects.JournalReads, step.JournalRead{
		Token: uint64(gen)<<32 | uint64(uint32(from)), Key: c.Journal.BytesToJournal(c.ValueKey(s)),
	})
}

// RestoreEntry loads an entry's journal row at startup, and reports whether it is valid. k is the row's key
// without the kind byte.
//
// History.SettleRestored later derives which replicas hold the entry, and completes the counters that
// depend on that.
func (c *Hints) RestoreEntry(k, b []byte) bool {
	if len(k) < 12 || len(b) != rows.EntrySize {
		return false
	}
	db, hash, key := kv.DB(binary.BigEndian.Uint16(k[2:])), kv.Hash(binary.BigEndian.Uint64(k[4:])), k[12:]
	if hash != kv.HashKey(db, key) || !c.Config.Geometry.HasDB(db) {
		return false
	}
	owed, held := reqtable.Copies(b[kv.HeadSize]), reqtable.Copies(b[kv.HeadSize+1])
	s := &reqtable.Slot{Hash: hash, DB: db, Head: kv.DecodeHead(b), Acked: held, Record: b[kv.HeadSize+2] == 1}
	if (owed|held)&^c.AllCopies(hash.Partition()) != 0 || !s.Head.Valid() {
		return false // a packed entry cannot represent this set or kind
	}
	c.Table.Insert(s, key)
	c.Counts.created++
	c.setOwed(s, owed)
	c.Counts.Used += EntrySize(s, len(key))
	return true
}
