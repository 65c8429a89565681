package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
)

// Buffer holds an encoded stream, in which each count precedes what it counts, until the counts are known.
// Its errors must be sticky.
type Buffer interface {
	Sink
	// WriteAt overwrites bytes that one call of Write has written.
	WriteAt(p []byte, offset int64) (int, error)
}

// The limits of a node, which are Redis' defaults.
const (
	nodeEntries = 100
	nodeBytes   = 4096
)

// streamEncoder encodes the rows of a stream. It writes the consumers' active times only together with
// producers, because only Redis 7.2 and later can read them.
type streamEncoder struct {
	to      Buffer
	written int64
	err     error
	b       []byte
	code    byte // the type code; 0 until the entries have ended

	node   listpack // the entries of the current node
	master Row
	base   StreamID
	inNode int

	length uint64
	first  StreamID
	stream Row // a copy of the stream row

	// lists has the counts that are still open. They are nested: the nodes or the groups; the pending entries
	// or the consumers of a group; the IDs of a consumer.
	lists       []openCount
	inConsumers bool

	summary    producerSummary
	producer   []byte // of the last pair
	insertions []insertion
}

type openCount struct {
	offset int64
	n      uint64
}

var errRowOrder = errors.New("the rows of a stream are out of order")

// encodeStream writes a stream to an empty buffer, whose contents must then pass through completeInto.
func encodeStream(to Buffer, rows Members, isPayload bool) (*streamEncoder, error) {
	e := &streamEncoder{to: to, summary: noProducers}
	e.openList()
	if err := rows(e.add); err != nil {
		return nil, err
	}
	if isPayload && e.code != typeStreamProducers && e.summary.Retention != DefaultRetention {
		e.beginProducers()
	}
	if e.code == typeStreamProducers {
		e.endProducers()
	} else {
		e.endGroups()
	}
	return e, e.err
}

// completeInto returns a Sink that passes on the contents of the buffer in the format of e.code.
func (e *streamEncoder) completeInto(to Sink) Sink {
	if e.code != typeStreamProducers {
		return to
	}
	return &inserter{to: to, left: e.insertions}
}

// endGroups ends all that precedes the producers.
func (e *streamEncoder) endGroups() {
	if e.code == 0 {
		e.endEntries(false)
	} else {
		e.beginConsumers()
	}
	e.closeLists(0)
}

func (e *streamEncoder) write(b []byte) {
	if e.b, e.written = b[:0], e.written+int64(len(b)); e.err == nil {
		_, e.err = e.to.Write(b)
	}
}

// openList reserves a count of 64 bits.
func (e *streamEncoder) openList() {
	e.lists = append(e.lists, openCount{offset: e.written + 1})
	e.write(binary.BigEndian.AppendUint64(append(e.b, 0x81), 0))
}

// closeLists fills in the counts of all but the outermost depth lists.
func (e *streamEncoder) closeLists(depth int) {
	for _, list := range e.lists[depth:] {
		if e.err == nil && list.n > 0 {
			_, e.err = e.to.WriteAt(binary.BigEndian.AppendUint64(e.b, list.n), list.offset)
		}
	}
	e.lists = e.lists[:depth]
}

// writeItem writes the next item of the innermost list.
func (e *streamEncoder) writeItem(b []byte) {
	e.lists[len(e.lists)-1].n++
	e.write(b)
}

func (e *streamEncoder) add(m *Member) error {
	switch row, kind := m.Row, m.Row.Kind(); {
	case row.OfProducers():
		return e.addProducerRow(row)
	case e.code == typeStreamProducers:
		return errRowOrder
	case kind == RowEntry && e.code == 0:
		e.addEntry(row.ID(1), row[2:])
	case kind == RowStream && e.code == 0:
		for _, word := range row {
			e.stream = AppendWord(e.stream, word)
		}
	case kind == RowGroup:
		if e.code == 0 {
			e.endEntries(true)
		} else {
			e.beginConsumers()
		}
		e.closeLists(1)
		e.writeItem(appendLength(appendID(appendString(e.b, row[1]), row.ID(2)), uint64(row.Number(3))))
		e.openList()
		e.inConsumers = false
	case kind == RowPending && len(e.lists) == 2 && !e.inConsumers:
		b := binary.LittleEndian.AppendUint64(row.ID(2).AppendRaw(e.b), uint64(row.Number(4)))
		e.writeItem(appendLength(b, uint64(row.Number(5))))
	case kind == RowConsumer && len(e.lists) >= 2:
		e.beginConsumers()
		e.closeLists(2)
		e.writeItem(binary.LittleEndian.AppendUint64(appendString(e.b, row[2]), uint64(row.Number(3))))
		e.insertions = append(e.insertions, insertion{e.written, binary.LittleEndian.AppendUint64(nil, uint64(row.Number(4)))})
		e.openList()
	case kind == RowOwned && len(e.lists) == 3:
		e.writeItem(row.ID(3).AppendRaw(e.b))
	default:
		return errRowOrder
	}
	return e.err
}

// beginConsumers ends the pending entries of a group, unless they have ended.
func (e *streamEncoder) beginConsumers() {
	if !e.inConsumers {
		e.closeLists(1)
		e.openList()
		e.inConsumers = true
	}
}

func appendID(b []byte, id StreamID) []byte {
	return appendLength(appendLength(b, id.Millis), id.Sequence)
}

// endEntries chooses the format, and writes what lies between the entries and the groups.
func (e *streamEncoder) endEntries(hasGroups bool) {
	e.writeNode()
	if e.closeLists(0); e.stream == nil {
		e.err, e.stream = errRowOrder, make(Row, 6)
	}
	maxDeleted, added := e.stream.ID(4), uint64(e.stream.Number(5))
	e.write(appendID(appendLength(e.b, e.length), e.stream.ID(3)))
	counters := appendLength(appendID(appendID(nil, e.first), maxDeleted), added)
	if hasGroups || maxDeleted != (StreamID{}) || added != e.length {
		e.code = typeStreamCounters
		e.write(append(e.b, counters...))
	} else {
		e.code = typeStream
		e.insertions = append(e.insertions, insertion{e.written, counters})
	}
	e.openList()
}

func (e *streamEncoder) addEntry(id StreamID, pairs Row) {
	if e.length++; e.length == 1 {
		e.first = id
	}
	if e.inNode++; e.inNode == 1 {
		e.base, e.master = id, e.master[:0]
		for i := 0; i < len(pairs); i += 2 {
			e.master = AppendWord(e.master, pairs[i])
		}
	}
	flags, step := entrySameFields, 2
	if len(pairs) != 2*len(e.master) {
		flags, step = 0, 1
	}
	for i := 0; i < len(e.master) && flags != 0; i++ {
		if !bytes.Equal(e.master[i], pairs[2*i]) {
			flags, step = 0, 1
		}
	}
	start := e.node.count
	e.node.addNumbers(int64(flags), int64(id.Millis-e.base.Millis), int64(id.Sequence-e.base.Sequence))
	if flags == 0 {
		e.node.addNumbers(int64(len(pairs) / 2))
	}
	for i := step - 1; i < len(pairs); i += step {
		e.node.addText(pairs[i])
	}
	if e.node.addNumbers(int64(e.node.count - start)); e.inNode == nodeEntries || len(e.node.b) >= nodeBytes {
		e.writeNode()
	}
}

// writeNode writes the current node, unless it is empty.
func (e *streamEncoder) writeNode() {
	if e.inNode == 0 {
		return
	}
	var head listpack
	head.addNumbers(int64(e.inNode), 0, int64(len(e.master)))
	for _, field := range e.master {
		head.addText(field)
	}
	head.addNumbers(0)
	size := 6 + len(head.b) + len(e.node.b) + 1
	b := appendLength(e.base.AppendRaw(append(e.b, 16)), uint64(size))
	b = binary.LittleEndian.AppendUint32(b, uint32(size))
	b = binary.LittleEndian.AppendUint16(b, uint16(min(head.count+e.node.count, unknownCount)))
	e.writeItem(append(append(append(b, head.b...), e.node.b...), endOfEntries))
	e.node, e.inNode = listpack{b: e.node.b[:0]}, 0
}

// listpack is the entries of a listpack, without its header.
type listpack struct {
	b     []byte
	count int
}

func (p *listpack) addNumbers(numbers ...int64) {
	for _, n := range numbers {
		start := len(p.b)
		switch {
		case n >= 0 && n < 1<<7:
			p.b = append(p.b, byte(n))
		case n >= -1<<12 && n < 1<<12:
			p.b = append(p.b, 0xc0|byte(n>>8)&0x1f, byte(n))
		case n == int64(int32(n)):
			p.b = binary.LittleEndian.AppendUint32(append(p.b, 0xf3), uint32(n))
		default:
			p.b = binary.LittleEndian.AppendUint64(append(p.b, 0xf4), uint64(n))
		}
		p.endEntry(start)
	}
}

// addText adds a string. Redis compares a field with those of the master entry on the assumption that a
// decimal number is encoded as a number.
func (p *listpack) addText(text []byte) {
	if len(text) > 0 && len(text) <= 20 && text[0] <= '9' {
		if n, err := strconv.ParseInt(string(text), 10, 64); err == nil && strconv.FormatInt(n, 10) == string(text) {
			p.addNumbers(n)
			return
		}
	}
	start := len(p.b)
	switch n := len(text); {
	case n < 1<<6:
		p.b = append(p.b, 0x80|byte(n))
	case n < 1<<12:
		p.b = append(p.b, 0xe0|byte(n>>8), byte(n))
	default:
		p.b = binary.LittleEndian.AppendUint32(append(p.b, 0xf0), uint32(n))
	}
	p.b = append(p.b, text...)
	p.endEntry(start)
}

// endEntry appends the length of the entry that begins at start.
func (p *listpack) endEntry(start int) {
	end := len(p.b)
	length := uint64(end - start)
	for i := range backLengthBytes(length) {
		p.b = append(p.b, byte(length>>(7*i))|0x80)
	}
	p.b[len(p.b)-1] &= 0x7f
	slices.Reverse(p.b[end:])
	p.count++
}

func (w *Writer) writeStream(r *Record) error {
	stream, err := encodeStream(w.spill, r.Members, false)
	if err != nil {
		return err
	}
	if stream.code != typeStreamProducers && stream.summary != noProducers {
		w.b = stream.summary.appendField(w.b)
	}
	w.beginKey(r, stream.code)
	return w.spill.MoveTo(stream.completeInto(&w.encoder))
}

func encodeStreamPayload(r *Record, pace Pace) ([]byte, error) {
	var body memory
	stream, err := encodeStream(&body, r.Members, true)
	if err != nil {
		return nil, err
	}
	b := append(make(memory, 0, 1+len(body)+footerBytes), stream.code)
	_, _ = stream.completeInto(&b).Write(body) // memory does not fail
	return appendFooter(b, versionOf(stream.code), pace), nil
}
