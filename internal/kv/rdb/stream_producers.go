package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"

	"github.com/zeebo/xxh3"
)

// This file reads and writes what a stream knows about idempotent producers.
//
// Only Redis 8.6 and later load the format that has it, so a dump uses that format only for a stream with
// pairs. The retention and the counters of any other stream are in an auxiliary field before its key, which
// Redis ignores. A payload of DUMP has no such fields, so there a retention needs the format too.

// Retention says for how long a stream keeps a pair, and how many it keeps of each producer.
type Retention struct{ Seconds, Pairs int64 }

// The default and the limits of Redis.
var (
	DefaultRetention = Retention{100, 100}
	MaxRetention     = Retention{86_400, 10_000}
)

// Valid reports whether XCFGSET accepts the retention.
func (r Retention) Valid() bool {
	return r.Seconds >= 1 && r.Seconds <= MaxRetention.Seconds && r.Pairs >= 1 && r.Pairs <= MaxRetention.Pairs
}

// Retention returns the contents of a row of the kind RowRetention.
func (r Row) Retention() Retention { return Retention{r.Number(1), r.Number(2)} }

// DeriveMessageID returns the ID that IDMPAUTO gives to a message with these fields and values, in any order.
// It is that of Redis, so a producer can repeat a message across a migration.
func DeriveMessageID(fields [][]byte) []byte {
	var sum, parity xxh3.Uint128
	var length [8]byte
	var hasher xxh3.Hasher
	for ; len(fields) >= 2; fields = fields[2:] {
		binary.LittleEndian.PutUint64(length[:], uint64(len(fields[0])))
		hasher.Reset()
		for _, part := range [...][]byte{fields[0], length[:], fields[1]} {
			_, _ = hasher.Write(part)
		}
		h := hasher.Sum128()
		sum = xxh3.Uint128{Hi: sum.Hi + h.Hi, Lo: sum.Lo + h.Lo}
		parity = xxh3.Uint128{Hi: parity.Hi ^ h.Hi, Lo: parity.Lo ^ h.Lo}
	}
	id := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), sum.Lo^bits.RotateLeft64(parity.Hi, 1))
	return binary.LittleEndian.AppendUint64(id, sum.Hi^bits.RotateLeft64(parity.Lo, 1))
}

// producerSummary is all that a stream knows about producers, except the pairs.
type producerSummary struct {
	Retention
	added, duplicates int64
}

// noProducers is the summary of a stream that has never had an idempotent producer.
var noProducers = producerSummary{Retention: DefaultRetention}

// The auxiliary field that has the producerSummary of the next key.
const (
	summaryField  = "ds-stream-producers"
	summaryFormat = "%d %d %d %d"
)

func (s producerSummary) appendField(b []byte) []byte {
	b = appendString(append(b, opAux), summaryField)
	return appendString(b, fmt.Sprintf(summaryFormat, s.Seconds, s.Pairs, s.added, s.duplicates))
}

func (d *decoder) readSummaryField() *producerSummary {
	s := new(producerSummary)
	_, err := fmt.Sscanf(string(d.readBytes(nil)), summaryFormat, &s.Seconds, &s.Pairs, &s.added, &s.duplicates)
	if err != nil {
		d.fail("the field %s is invalid", summaryField)
	}
	return s
}

// readProducers reads what follows the groups of a stream.
func (m *memberDecoder) readProducers(format int) {
	if format < streamProducers {
		if s := m.summary; s != nil {
			m.emitRetention(s.Retention)
			m.emitCounters(s.added, s.duplicates)
		}
		return
	}
	m.emitRetention(Retention{int64(m.readCount()), int64(m.readCount())})
	var producer []byte
	for producers := m.readCount(); producers > 0 && m.err == nil; producers-- {
		producer = m.readNextName("producer", producer)
		for pairs := m.readCount(); pairs > 0 && m.err == nil; pairs-- {
			m.entry = m.readBytes(m.entry)
			row := AppendWord(AppendWord(m.member.Row.Reset(RowPair), producer), m.entry)
			m.emitRow(row.AppendID(m.readID()))
		}
	}
	m.emitCounters(int64(m.readCount()), int64(m.readCount()))
}

func (m *memberDecoder) emitRetention(r Retention) {
	if !r.Valid() {
		m.fail("a stream keeps %d IDs of each producer for %d seconds, which is out of range", r.Pairs, r.Seconds)
	}
	if r != DefaultRetention {
		m.emitRow(m.member.Row.Reset(RowRetention).AppendNumbers(r.Seconds, r.Pairs))
	}
}

func (m *memberDecoder) emitCounters(added, duplicates int64) {
	if added < 0 || duplicates < 0 {
		m.fail("a stream has a negative count of idempotent messages")
	}
	if added != 0 || duplicates != 0 {
		m.emitRow(m.member.Row.Reset(RowCounters).AppendNumbers(added, duplicates))
	}
}

// addProducerRow adds a row for which Row.OfProducers is true.
func (e *streamEncoder) addProducerRow(row Row) error {
	switch kind, hasPairs := row.Kind(), e.code == typeStreamProducers; {
	case kind == RowCounters:
		e.summary.added, e.summary.duplicates = row.Number(1), row.Number(2)
	case kind == RowRetention && !hasPairs:
		e.summary.Retention = row.Retention()
	case kind == RowPair && bytes.Compare(row[1], e.producer) >= 0:
		e.addPair(row[1], row[2], row.ID(3))
	default:
		return errRowOrder
	}
	return e.err
}

func (e *streamEncoder) addPair(producer, message []byte, id StreamID) {
	isFirst := e.code != typeStreamProducers
	if isFirst {
		e.beginProducers()
	}
	if isFirst || !bytes.Equal(producer, e.producer) {
		e.producer = append(e.producer[:0], producer...)
		e.closeLists(1)
		e.writeItem(appendString(e.b, producer))
		e.openList()
	}
	e.writeItem(appendID(appendString(e.b, message), id))
}

// beginProducers changes to the format that has producers.
func (e *streamEncoder) beginProducers() {
	e.endGroups()
	e.code = typeStreamProducers
	e.write(appendLength(appendLength(e.b, uint64(e.summary.Seconds)), uint64(e.summary.Pairs)))
	e.openList()
}

func (e *streamEncoder) endProducers() {
	e.closeLists(0)
	e.write(appendLength(appendLength(e.b, uint64(e.summary.added)), uint64(e.summary.duplicates)))
}

// insertion is a part of a stream that the format with producers has, and the encoder has left out: only the
// last rows of a stream decide on that format.
type insertion struct {
	offset int64
	bytes  []byte
}

// inserter is a Sink that adds insertions to an encoded stream. None is at the stream's end.
type inserter struct {
	to     Sink
	offset int64
	left   []insertion
}

func (w *inserter) Write(p []byte) (n int, err error) {
	start := w.offset
	w.offset += int64(len(p))
	for ; len(w.left) > 0 && w.left[0].offset < w.offset && err == nil; w.left = w.left[1:] {
		at := int(w.left[0].offset - start)
		_, err = w.to.Write(p[n:at])
		if n = at; err == nil {
			_, err = w.to.Write(w.left[0].bytes)
		}
	}
	if err == nil {
		_, err = w.to.Write(p[n:])
	}
	return len(p), err
}
