package migrate

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// This file reads and fingerprints the stream of a live server, on either side, as rows (see rdb.Row).

// hashRow returns a row's part of the digest and of the volatile hash. The digest covers only what Redis
// replicates and every version has: entries, the last ID, groups, and pending entries with their owners.
// Redis does not replicate a new consumer or a repeated delivery in every case.
func hashRow(row rdb.Row) (digest, volatile uint64) {
	hash := func(words ...[]byte) (sum uint64) {
		for _, word := range words {
			sum = xxh3.HashSeed(word, sum)
		}
		return sum
	}
	switch row.Kind() {
	case rdb.RowStream:
		return hash(row[0], row[3]), 0
	case rdb.RowGroup:
		return hash(row[:3]...), 0
	case rdb.RowPending:
		return hash(row[:3]...), hash(row[1], row[2], row[5])
	case rdb.RowConsumer:
		return 0, hash(row[:3]...)
	}
	return hash(row...), 0
}

// decodeStream returns the rows of a small stream from the reply to DUMP, which unlike the other commands can
// be pipelined. If the server refuses DUMP, or has a newer format, it reads the stream in slices.
func (n *node) decodeStream(r *record, payload reply) dump.Members {
	var rows []dump.Member
	keep := func(m *dump.Member) error {
		var row rdb.Row
		for _, word := range m.Row {
			row = rdb.AppendWord(row, word)
		}
		rows = append(rows, dump.Member{Row: row})
		return nil
	}
	value, err := rdb.DecodePayload([]byte(payload.text), maxBulkBytes, func(int) {})
	if err != nil || value.Type != kv.TypeStream || value.Members(keep) != nil {
		rows = nil
		err = n.readStream(r, sliceMembers, keep)
	}
	return func(visit func(*dump.Member) error) error {
		for i := 0; i < len(rows) && err == nil; i++ {
			if err := visit(&rows[i]); err != nil {
				return err
			}
		}
		return err
	}
}

// streamReader reads a stream in slices. The slices are not of one moment, but they form a valid stream.
type streamReader struct {
	*node
	record *record
	visit  func(*dump.Member) error
	slice  int
	last   rdb.StreamID // when reading began
}

func (n *node) readStream(r *record, slice int, visit func(*dump.Member) error) error {
	s := &streamReader{node: n, record: r, visit: visit, slice: slice}
	info, err := s.ask("XINFO", "STREAM", r.key)
	if err != nil || len(info.items) == 0 {
		return err
	}
	last := info.field("last-generated-id").text
	if s.last, err = rdb.ParseStreamID([]byte(last)); err != nil {
		return err
	}
	entries := int64(0)
	err = s.readRange([]string{"XRANGE", r.key}, []string{"COUNT"}, func(entry []reply) error {
		words := []string{entry[0].text}
		for _, word := range entry[1].items {
			words = append(words, word.text)
		}
		entries++
		return s.emit(rdb.RowEntry, words...)
	})
	if err != nil {
		return err
	}
	added, deleted := max(entries, info.field("entries-added").n), info.field("max-deleted-entry-id").text
	if deleted == "" { // before Redis 7
		deleted = "0-0"
	}
	if err := s.emit(rdb.RowStream, "0", "0-0", last, deleted, strconv.FormatInt(added, 10), "0"); err != nil {
		return err
	}
	groups, err := s.ask("XINFO", "GROUPS", r.key)
	for i := 0; i < len(groups.items) && err == nil; i++ {
		err = s.readGroup(groups.items[i], added)
	}
	return err
}

// ask runs a command. If the key or the group has vanished, the reply has no items.
func (s *streamReader) ask(words ...string) (reply, error) {
	r, err := s.doOne(s.record.db, words...)
	switch {
	case r.hasCode("WRONGTYPE"):
		err = errOtherType
	case r.isError() && !r.hasCode("NOGROUP") && !strings.Contains(r.text, "no such key"):
		err = s.refusalError("to read "+s.record.String(), r)
	}
	return r, err
}

func (s *streamReader) emit(kind string, words ...string) error {
	row := rdb.Row{[]byte(kind)}
	for _, word := range words {
		row = append(row, []byte(word))
	}
	return s.visit(&dump.Member{Row: row})
}

// readRange pages through a command of the form: before, first ID, last ID, after, count.
func (s *streamReader) readRange(before, after []string, visit func(item []reply) error) error {
	for from := (rdb.StreamID{}); ; {
		ids := rdb.Row{}.AppendID(from).AppendID(s.last)
		page, err := s.ask(append(append(append(before, string(ids[0]), string(ids[1])), after...), strconv.Itoa(s.slice))...)
		for i := 0; i < len(page.items) && err == nil; i++ {
			item := page.items[i].items
			if len(item) < 2 {
				return errProtocol
			}
			if from, err = rdb.ParseStreamID([]byte(item[0].text)); err == nil {
				err = visit(item)
			}
		}
		if err != nil || len(page.items) < s.slice || from == s.last {
			return err
		}
		if from.Sequence == math.MaxUint64 { // Redis 5 has no exclusive ranges
			from.Millis++
		}
		from.Sequence++
	}
}

func (s *streamReader) readGroup(info reply, added int64) error {
	group, read := info.field("name").text, int64(-1)
	if r := info.field("entries-read"); r.kind == ':' {
		read = min(r.n, added)
	}
	ago := func(millis reply) string { return strconv.FormatInt(max(0, time.Now().UnixMilli()-millis.n), 10) }
	err := s.emit(rdb.RowGroup, group, info.field("last-delivered-id").text, strconv.FormatInt(read, 10), "0", "0")
	if err == nil {
		err = s.readRange([]string{"XPENDING", s.record.key, group}, nil, func(p []reply) error { // ID, consumer, idle, count
			if len(p) < 4 {
				return errProtocol
			}
			if err := s.emit(rdb.RowPending, group, p[0].text, "", ago(p[2]), strconv.FormatInt(p[3].n, 10)); err != nil {
				return err
			}
			return s.emit(rdb.RowOwned, group, p[1].text, p[0].text)
		})
	}
	if err != nil {
		return err
	}
	consumers, err := s.ask("XINFO", "CONSUMERS", s.record.key, group)
	for i := 0; i < len(consumers.items) && err == nil; i++ {
		c := consumers.items[i]
		seen := ago(c.field("idle"))
		active := seen
		if inactive := c.field("inactive"); inactive.n < 0 {
			active = "-1"
		} else if inactive.kind == ':' {
			active = ago(inactive)
		}
		err = s.emit(rdb.RowConsumer, group, c.field("name").text, seen, active, "0")
	}
	return err
}
