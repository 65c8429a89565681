package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// putEntry writes an entry's row to the journal. Its value has a row of its own.
func (c *Hints) putEntry(s *reqtable.Slot) {
	row := s.Head.Append(c.Journal.RowBuf[:0])
	row = append(row, byte(s.Owed), byte(s.Acked), status.BoolByte(s.Record))
	c.Journal.Put(c.EntryKey(s), row)
}

// EntryKey is the key of an entry's row in the journal. It is valid until the next key of a row is
// built.
func (c *Hints) EntryKey(s *reqtable.Slot) []byte {
	return c.Journal.NoteKey(rows.EntryRows, s.DB, s.Hash, c.Table.Key(s))
}

// ValueKey is likewise the key of the row that has the entry's value.
func (c *Hints) ValueKey(s *reqtable.Slot) []byte {
	return c.Journal.NoteKey(rows.ValueRows, s.DB, s.Hash, c.Table.Key(s))
}

// ReadValue asks the journal for an entry's value. Its answer comes back to who asks, with the number
// gen.
func (c *Hints) ReadValue(s *reqtable.Slot, from peers.From, gen uint32) {
	c.Effects.JournalReads = append(c.Effects.JournalReads, step.JournalRead{
		Token: uint64(gen)<<32 | uint64(uint32(from)), Key: c.Journal.BytesToJournal(c.ValueKey(s)),
	})
}

// RestoreEntry takes an entry's row as the journal had it at the router's start. k is the row's key
// without its first byte. It reports whether the row is valid.
//
// Which copies hold the entry is derived later, when all rows are there. Only then are the counts
// complete that depend on it (see Count).
func (c *Hints) RestoreEntry(k, b []byte) bool {
	if len(k) < 12 || len(b) != kv.HeadSize+3 {
		return false
	}
	db, hash, key := kv.DB(binary.BigEndian.Uint16(k[2:])), kv.Hash(binary.BigEndian.Uint64(k[4:])), k[12:]
	if hash != kv.HashKey(db, key) || int(db) >= len(c.Flushes) {
		return false
	}
	owed, held := reqtable.Copies(b[kv.HeadSize]), reqtable.Copies(b[kv.HeadSize+1])
	s := &reqtable.Slot{Hash: hash, DB: db, Head: kv.DecodeHead(b), Acked: held, Record: b[kv.HeadSize+2] == 1}
	if kind := s.Head.Kind; (owed|held)&^c.AllCopies(hash.Partition()) != 0 || kind != kv.Live && kind != kv.Tombstone {
		return false // a slot has no room for such a set or kind
	}
	c.Table.Insert(s, key)
	c.Counts.made++
	c.setOwed(s, owed)
	c.Counts.Used += EntrySize(s, len(key))
	return true
}
