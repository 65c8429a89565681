package staging

import (
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// SortStream returns the rows of a stream as RDB needs them: see rdb.Row. JSON Lines has the consumers and pending
// entries of a group in any order and no owned rows, and may lack the stream row and those of consumers.
// Beyond the buffer's memory, it holds the names of the groups, and of one group's consumers.
func (b *Buffer) SortStream(rows dump.Members) dump.Members {
	return func(visit func(*dump.Member) error) error {
		b.Reset(kv.TypeStream)
		s := streamSorter{buffer: b, visit: visit, groups: map[string]bool{}, consumers: map[string]uint32{}}
		if err := rows(s.add); err != nil {
			return err
		}
		return s.flush()
	}
}

// streamSorter is the state of SortStream. It sorts the rows of a group by section, and then by ID. The pending
// entries are the first section. Each consumer has two more: one for its own row, and one for the IDs that it owns.
type streamSorter struct {
	buffer *Buffer
	visit  func(*dump.Member) error
	made   dump.Member // a row that the source lacks

	entries      int64
	lastID       rdb.StreamID
	hasStreamRow bool

	groups    map[string]bool
	consumers map[string]uint32 // the first section of each consumer of the current group
	pending   int64             // its pending rows that have not been passed on
}

const pendingSection = 0

func (s *streamSorter) add(m *dump.Member) error {
	switch row := m.Row; row.Kind() {
	case rdb.RowEntry:
		s.entries, s.lastID = s.entries+1, row.ID(1)
	case rdb.RowStream:
		s.hasStreamRow = true
	case rdb.RowPending:
		return s.addPending(m)
	case rdb.RowConsumer:
		return s.addTo(s.assignSection(row[2]), rdb.StreamID{}, m)
	case rdb.RowOwned:
		return s.addTo(s.assignSection(row[2])+1, row.ID(3), m)
	case rdb.RowGroup:
		if s.groups[string(row[1])] {
			return fmt.Errorf("a stream has the group %.40q twice", row[1])
		}
		s.groups[string(row[1])] = true
		fallthrough
	default:
		if err := s.flush(); err != nil {
			return err
		}
	}
	return s.visit(m)
}

// addPending adds a pending row, and the rows of its consumer. If the source has those too, they replace these.
func (s *streamSorter) addPending(m *dump.Member) error {
	group, id, consumer := m.Row[1], m.Row.ID(2), m.Row[3]
	_, isKnown := s.consumers[string(consumer)]
	ownerFollows := len(consumer) == 0 && !isKnown
	s.pending++
	err := s.addTo(pendingSection, id, m)
	if err != nil || ownerFollows {
		return err
	}
	section := s.assignSection(consumer)
	if !isKnown {
		s.made.Row = rdb.AppendWord(rdb.AppendWord(s.made.Row.Reset(rdb.RowConsumer), group), consumer).AppendNumbers(0, 0, 0)
		if err := s.addTo(section, rdb.StreamID{}, &s.made); err != nil {
			return err
		}
	}
	s.made.Row = rdb.AppendWord(rdb.AppendWord(s.made.Row.Reset(rdb.RowOwned), group), consumer).AppendID(id)
	return s.addTo(section+1, id, &s.made)
}

// assignSection returns the first section of a consumer. A new one gets the next.
func (s *streamSorter) assignSection(consumer []byte) uint32 {
	section, isKnown := s.consumers[string(consumer)]
	if !isKnown {
		section = pendingSection + 1 + 2*uint32(len(s.consumers))
		s.consumers[string(consumer)] = section
	}
	return section
}

func (s *streamSorter) addTo(section uint32, id rdb.StreamID, m *dump.Member) error {
	return s.buffer.addAt(sortKey{hash: section, id: id.Millis, sequence: id.Sequence}, m)
}

// flush passes on what must precede the next group, the producers or the end.
func (s *streamSorter) flush() error {
	if !s.hasStreamRow {
		s.hasStreamRow = true
		row := s.made.Row.Reset(rdb.RowStream).AppendNumbers(0).AppendID(rdb.StreamID{})
		s.made.Row = row.AppendID(s.lastID).AppendID(rdb.StreamID{}).AppendNumbers(s.entries, 0)
		return s.visit(&s.made)
	}
	err := s.buffer.Members(func(m *dump.Member) error {
		if m.Row.Kind() == rdb.RowPending {
			s.pending--
		}
		return s.visit(m)
	})
	s.buffer.Reset(kv.TypeStream)
	clear(s.consumers)
	if err == nil && s.pending > 0 { // the sort has merged rows, but the entry would keep all its owners
		return errors.New("a group of a stream has a pending entry twice")
	}
	return err
}
