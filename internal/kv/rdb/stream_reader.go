package rdb

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/zeebo/xxh3"
)

// The formats of a stream. Each adds to the previous one.
const (
	streamPlain       = 1 + iota // Redis 5.0
	streamCounters               // Redis 7.0: entries added and read, the highest deleted ID
	streamActiveTimes            // Redis 7.2
	streamProducers              // Redis 8.6: the IDs of idempotent producers
	streamReleased               // Redis 8.8: pending entries that XNACK has taken from their consumers
)

// The flags of an entry in a node of a stream.
const (
	entryDeleted    = 1
	entrySameFields = 2 // as the node's master entry
)

// streamState is what a memberDecoder remembers within a stream.
type streamState struct {
	length          uint64 // entries so far
	first, last     StreamID
	master          Row // the fields of the current node
	group, consumer []byte
}

// streamReader returns the function that reads a whole stream of a format.
func streamReader(format int) func(*memberDecoder) {
	return func(m *memberDecoder) {
		m.stream = streamState{master: m.stream.master}
		for n := m.readCount(); n > 0 && m.err == nil; n-- {
			m.readStreamNode()
		}
		lastID := m.readStreamRow(format)
		for n := m.readCount(); n > 0 && m.err == nil; n-- {
			m.readGroup(format, lastID)
		}
		m.readProducers(format)
	}
}

func (m *memberDecoder) readID() StreamID    { return StreamID{m.readCount(), m.readCount()} }
func (m *memberDecoder) readRawID() StreamID { return DecodeRawID(m.readFixed(16)) }
func (m *memberDecoder) readTime() int64     { return int64(binary.LittleEndian.Uint64(m.readFixed(8))) }

func (m *memberDecoder) emitRow(row Row) {
	m.member.Row = row
	m.emit()
}

// readNodeEntry reads the next entry of a node's listpack.
func (m *memberDecoder) readNodeEntry() []byte {
	m.require(m.nextListpackEntry())
	m.entries++
	return m.entry
}

func (m *memberDecoder) readNodeNumber() int64 {
	n, err := strconv.ParseInt(string(m.readNodeEntry()), 10, 64)
	m.require(err == nil)
	return n
}

// maxEntryFields bounds the memory of a row, in which an empty word costs far more than in the input.
const maxEntryFields = MaxRowWords/2 - 1

func (m *memberDecoder) readFieldCount() int64 {
	n := m.readNodeNumber()
	if m.require(n > 0); n > maxEntryFields {
		m.fail("an entry of a stream has %d fields, and the limit is %d", n, maxEntryFields)
	}
	return n
}

// readStreamNode reads a base ID and a listpack. That begins with a master entry: the numbers of live and of
// deleted entries, the number of fields, the fields, and a zero.
func (m *memberDecoder) readStreamNode() {
	s := &m.stream
	if m.entry = m.readBytes(m.entry); len(m.entry) != 16 {
		m.require(false)
		return
	}
	base := DecodeRawID(m.entry)
	count := m.openListpack(1)
	live, deleted := m.readNodeNumber(), m.readNodeNumber()
	s.master = s.master[:0]
	for n := m.readFieldCount(); n > 0 && m.err == nil; n-- {
		s.master = AppendWord(s.master, m.readNodeEntry())
	}
	m.require(m.readNodeNumber() == 0)
	for (live > 0 || deleted > 0) && m.err == nil {
		if m.readStreamEntry(base) {
			live--
		} else {
			deleted--
		}
	}
	m.require(live == 0 && deleted == 0 && !m.nextListpackEntry())
	m.closeBlob(count, count != unknownCount)
}

// readStreamEntry reads an entry's flags, its distance from the base ID, its fields and values, and the
// number of these parts. It reports whether the entry is live.
func (m *memberDecoder) readStreamEntry(base StreamID) bool {
	s, start := &m.stream, m.entries
	flags := m.readNodeNumber()
	id := StreamID{base.Millis + uint64(m.readNodeNumber()), base.Sequence + uint64(m.readNodeNumber())}
	row, live := m.member.Row.Reset(RowEntry).AppendID(id), flags&entryDeleted == 0
	if flags&entrySameFields != 0 {
		for i := 0; i < len(s.master) && m.err == nil; i++ {
			if value := m.readNodeEntry(); live {
				row = AppendWord(AppendWord(row, s.master[i]), value)
			}
		}
	} else {
		for n := 2 * m.readFieldCount(); n > 0 && m.err == nil; n-- {
			row = AppendWord(row, m.readNodeEntry())
		}
	}
	parts := m.entries - start
	if m.require(m.readNodeNumber() == int64(parts)); !live {
		return false
	}
	if id.Compare(s.last) <= 0 {
		m.fail("the IDs of a stream do not ascend")
	}
	if s.length++; s.length == 1 {
		s.first = id
	}
	s.last = id
	m.emitRow(row)
	return true
}

// readStreamRow reads what follows the entries, and returns the last ID. Early versions of Redis may declare
// a length that includes deleted entries, so the entries themselves are counted.
func (m *memberDecoder) readStreamRow(format int) StreamID {
	length, lastID := m.readCount(), m.readID()
	maxDeleted, added := StreamID{}, max(length, m.stream.length)
	if format >= streamCounters {
		m.readID() // of the first entry
		maxDeleted, added = m.readID(), m.readCount()
	}
	if lastID.Compare(m.stream.last) < 0 || int64(added) < int64(m.stream.length) {
		m.fail("the last ID or the counter of a stream contradicts its entries")
	}
	row := m.member.Row.Reset(RowStream).AppendNumbers(0).AppendID(StreamID{})
	m.emitRow(row.AppendID(lastID).AppendID(maxDeleted).AppendNumbers(int64(added), 0))
	return lastID
}

// estimateEntriesRead returns the counter of a group that Redis 7 derives from a stream of Redis 6, or -1.
func (s *streamState) estimateEntriesRead(delivered, lastID StreamID) int64 {
	switch order := delivered.Compare(s.first); {
	case s.length == 0 || delivered == lastID:
		return int64(s.length)
	case order < 0:
		return 0
	case order == 0:
		return 1
	}
	return -1
}

func (m *memberDecoder) readGroup(format int, lastID StreamID) {
	s := &m.stream
	s.group, s.consumer = m.readNextName("group", s.group), nil
	delivered := m.readID()
	read := s.estimateEntriesRead(delivered, lastID)
	if format >= streamCounters {
		read = int64(m.readCount())
	}
	m.emitRow(AppendWord(m.member.Row.Reset(RowGroup), s.group).AppendID(delivered).AppendNumbers(read, 0, 0))

	var unowned idSet
	m.readAscendingIDs(func(id StreamID) {
		unowned.add(id, 1)
		row := AppendWord(AppendWord(m.member.Row.Reset(RowPending), s.group).AppendID(id), "")
		m.emitRow(row.AppendNumbers(m.readTime(), int64(m.readCount())))
	})
	hasUnnamed := false
	for n := m.readCount(); n > 0 && m.err == nil; n-- {
		s.consumer = m.readNextName("consumer", s.consumer)
		hasUnnamed = hasUnnamed || len(s.consumer) == 0
		seen := m.readTime()
		active := seen
		if format >= streamActiveTimes {
			active = m.readTime()
		}
		m.emitRow(m.beginConsumerRow(RowConsumer).AppendNumbers(seen, active, 0))
		m.readAscendingIDs(func(id StreamID) {
			unowned.add(id, -1)
			m.emitRow(m.beginConsumerRow(RowOwned).AppendID(id))
		})
	}
	if format >= streamReleased {
		m.readReleased(&unowned, hasUnnamed)
	}
	if unowned != (idSet{}) {
		m.fail("the pending entries of the group %.40q differ from those of its consumers", s.group)
	}
}

// readReleased reads the IDs that XNACK has released, which are in the order of their release. The store and
// older formats need an owner for each, so they go to the consumer "", which Redis' XPENDING shows for them.
func (m *memberDecoder) readReleased(unowned *idSet, consumerExists bool) {
	m.stream.consumer = nil
	n := m.readCount()
	if n > 0 && !consumerExists {
		m.emitRow(m.beginConsumerRow(RowConsumer).AppendNumbers(0, 0, 0))
	}
	for ; n > 0 && m.err == nil; n-- {
		id := m.readRawID()
		unowned.add(id, -1)
		m.emitRow(m.beginConsumerRow(RowOwned).AppendID(id))
	}
}

// readNextName reads the name of a group, a consumer or a producer. previous is nil for the first one. Redis writes
// the names in order, so a repeated one follows itself.
func (m *memberDecoder) readNextName(kind string, previous []byte) []byte {
	name := m.readBytes([]byte{})
	if previous != nil && bytes.Equal(previous, name) {
		m.fail("a stream has the %s %.40q twice", kind, name)
	}
	return name
}

func (m *memberDecoder) beginConsumerRow(kind string) Row {
	return AppendWord(AppendWord(m.member.Row.Reset(kind), m.stream.group), m.stream.consumer)
}

// readAscendingIDs reads a count and that many IDs. After each, readRest reads what belongs to it.
func (m *memberDecoder) readAscendingIDs(readRest func(StreamID)) {
	var previous StreamID
	for i, n := uint64(0), m.readCount(); i < n && m.err == nil; i++ {
		id := m.readRawID()
		if i > 0 && id.Compare(previous) <= 0 {
			m.fail("the pending IDs of a stream do not ascend")
		}
		previous = id
		readRest(id)
	}
}

// idSet compares two sets of IDs in constant memory: it is zero if the same IDs were added and subtracted.
type idSet struct{ count, sum uint64 }

func (s *idSet) add(id StreamID, sign int) {
	var b [16]byte
	s.count, s.sum = s.count+uint64(sign), s.sum+uint64(sign)*xxh3.Hash(id.AppendRaw(b[:0]))
}
