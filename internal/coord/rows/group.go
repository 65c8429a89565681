package rows

import (
	"encoding/binary"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
)

// A group row holds the hints of a commit group with their values, in place of two rows for each. It is
// written once, and deleted with its last hint. A second row marks the hints that have ended before that.
//
// A change to a group row has a journal sequence like any other operation, but EndStep writes all changes of a
// step together. A step is atomic, so the journal always has the hints that separate rows would give it.

// groupRowBytes is the size at which a commit group continues in another row. It limits what one unacknowledged
// record keeps on disk, and the buffer that collects the row.
const groupRowBytes = 256 << 10

// The last byte of a group row's key. The marks sort first, so that a scan has them when it meets the hints.
const (
	groupMarks byte = iota
	groupHints
)

// GroupKeySize is the length of the keys that begin with GroupRows.
const GroupKeySize = 1 + 8 + 8 + 1

// groupRow is a group row that has hints left.
type groupRow struct {
	epoch, number uint64
	added, left   int    // hints
	ended         []byte // a bit for each hint
	hasMarks      bool   // the journal has been given ended
	changed       bool   // it is in groupRows.changed
}

// groupRows collects the changes to group rows until the end of the step.
type groupRows struct {
	count   uint64    // of this core's rows
	open    *groupRow // it accepts hints; nil if there is none
	hints   []byte    // of open
	changed []*groupRow
}

// Member identifies a hint in a group row.
type Member struct {
	row   *groupRow
	index int
}

// AddMember adds a hint to the current step's group row. entry and value are the contents of the two rows that
// the hint would otherwise have. It must not be deferred.
func (c *Journal) AddMember(db kv.DB, key, entry, value []byte) Member {
	s := &c.groups
	if len(s.hints) >= groupRowBytes {
		c.writeOpenGroup()
	}
	if s.open == nil {
		s.count++
		s.open = &groupRow{epoch: c.Config.Epoch, number: s.count}
	}
	s.hints = binary.LittleEndian.AppendUint16(s.hints, uint16(db))
	s.hints = append(binary.AppendUvarint(s.hints, uint64(len(key))), key...)
	s.hints = append(s.hints, entry...)
	s.hints = append(binary.AppendUvarint(s.hints, uint64(len(value))), value...)
	m := Member{row: s.open, index: s.open.added}
	m.row.added++
	m.row.left++
	c.Seq++
	c.emitDeferred()
	c.emitted = true
	return m
}

// EndMember removes the hint of the key with the given hash from its group row.
func (c *Journal) EndMember(m Member, hash kv.Hash) {
	c.Seq++
	if c.Failed {
		return
	}
	g := m.row
	for len(g.ended) <= m.index/8 {
		g.ended = append(g.ended, 0)
	}
	g.ended[m.index/8] |= 1 << (m.index % 8)
	g.left--
	if !g.changed {
		g.changed = true
		c.groups.changed = append(c.groups.changed, g)
	}
	if c.deferred.on {
		c.keepEnded(hash)
		return
	}
	c.emitDeferred()
	c.emitted = true
}

// writeGroups adds the changes to group rows to the step's effects.
func (c *Journal) writeGroups() {
	s := &c.groups
	if s.open != nil {
		c.writeOpenGroup()
	}
	if len(s.changed) == 0 {
		return
	}
	c.emitDeferred() // the marks include deferred ones, which must not precede earlier operations
	for _, g := range s.changed {
		g.changed = false
		if g.left > 0 {
			c.write(c.makePut(c.groupKey(g, groupMarks), g.ended))
			g.hasMarks = true
			continue
		}
		c.write(c.makeDelete(c.groupKey(g, groupHints)))
		if g.hasMarks {
			c.write(c.makeDelete(c.groupKey(g, groupMarks)))
		}
	}
	clear(s.changed)
	s.changed = s.changed[:0]
}

func (c *Journal) writeOpenGroup() {
	s := &c.groups
	c.FreeSpace -= int64(len(s.hints))
	c.write(c.makePut(c.groupKey(s.open, groupHints), s.hints))
	s.open, s.hints = nil, s.hints[:0]
}

func (c *Journal) groupKey(g *groupRow, part byte) []byte {
	c.keyBuf = append(binary.BigEndian.AppendUint64(c.LongKey(GroupRows, g.epoch), g.number), part)
	return c.keyBuf
}

// GroupHint is a hint in a group row. Its slices point into the row.
type GroupHint struct {
	DB           kv.DB
	Key          []byte
	Entry, Value []byte // as in separate rows
}

// RowKey returns the key of the hint's separate row of the given kind: EntryRows or ValueRows.
func (h *GroupHint) RowKey(kind byte) []byte {
	return appendHintKey(nil, kind, h.DB, kv.HashKey(h.DB, h.Key), h.Key)
}

// SeparateRows yields the key and the contents of each row that the hint would have outside a group.
func (h *GroupHint) SeparateRows(yield func(key, row []byte) bool) {
	if !yield(h.RowKey(EntryRows), h.Entry) {
		return
	}
	if hasValue := h.Entry[EntrySize-1] == 1; hasValue {
		yield(h.RowKey(ValueRows), h.Value)
	}
}

// GroupReader decodes the group rows of a scan in key order.
type GroupReader struct {
	marksKey, marks []byte // of the latest row of marks
}

// Read returns the hints of a row under GroupRows that have not ended. A row of marks has none. ok is false if
// the row is corrupt.
func (r *GroupReader) Read(key, row []byte) (hints []GroupHint, ok bool) {
	if len(key) != GroupKeySize || key[GroupKeySize-1] > groupHints {
		return nil, false
	}
	id := key[:GroupKeySize-1]
	if key[GroupKeySize-1] == groupMarks {
		r.marksKey, r.marks = slices.Clone(id), slices.Clone(row)
		return nil, true
	}
	var marks []byte
	if slices.Equal(r.marksKey, id) {
		marks = r.marks
	}
	for index := 0; len(row) > 0; index++ {
		var h GroupHint
		if h, row, ok = cutGroupHint(row); !ok {
			return nil, false
		}
		hasEnded := index/8 < len(marks) && marks[index/8]>>(index%8)&1 == 1
		if !hasEnded {
			hints = append(hints, h)
		}
	}
	return hints, true
}

func cutGroupHint(b []byte) (h GroupHint, rest []byte, ok bool) {
	if len(b) < 2 {
		return h, nil, false
	}
	h.DB = kv.DB(binary.LittleEndian.Uint16(b))
	h.Key, b, ok = cutSized(b[2:])
	if !ok || len(b) < EntrySize {
		return h, nil, false
	}
	h.Entry = b[:EntrySize]
	h.Value, rest, ok = cutSized(b[EntrySize:])
	return h, rest, ok
}

// cutSized splits off the bytes that follow their length.
func cutSized(b []byte) (field, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	return b[size:][:n], b[size:][n:], true
}

// ReadRows is ReadRow for a row that is being written. For a group row, it returns a RowHint for each hint.
func ReadRows(key, value []byte) []Row {
	if key[0] != GroupRows {
		return []Row{ReadRow(key, value)}
	}
	hints, _ := new(GroupReader).Read(key, value)
	all := make([]Row, len(hints))
	for i, h := range hints {
		all[i] = ReadRow(h.RowKey(EntryRows), h.Entry)
	}
	return all
}

// Ungroup returns a visitor for a scan in key order. It passes the rows on to visit, but replaces each group row
// by the separate rows of its hints: first the entry, then the value.
func Ungroup(visit func(key, row []byte) error) func(key, row []byte) error {
	var groups GroupReader
	return func(key, row []byte) error {
		if len(key) == 0 || key[0] != GroupRows {
			return visit(key, row)
		}
		hints, ok := groups.Read(key, row)
		if !ok {
			return CorruptRowError(key)
		}
		for _, h := range hints {
			for key, row := range h.SeparateRows {
				if err := visit(key, row); err != nil {
					return err
				}
			}
		}
		return nil
	}
}
