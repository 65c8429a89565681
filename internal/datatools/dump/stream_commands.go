package dump

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// splitStream is SplitIntoCommands for a stream.
func splitStream(key string, rows Members, limit Limit, send func(words []string, entries int) error) error {
	const wordOverhead = 4
	words := []string{"DS", "XLOAD", key}
	count, entries, bytes := 0, 0, int64(0)
	err := rows(func(m *Member) error {
		size := m.Size() + wordOverhead*int64(len(m.Row))
		if count > 0 && (count == limit.Members || bytes+size > limit.Bytes) {
			if err := send(words, entries); err != nil {
				return err
			}
			words, count, entries, bytes = words[:3], 0, 0, 0
		}
		if count, bytes = count+1, bytes+size; m.Row.Kind() == rdb.RowEntry {
			entries++
		}
		words = appendWords(append(words, strconv.Itoa(len(m.Row))), m.Row...)
		return nil
	})
	if err != nil || count == 0 {
		return err
	}
	return send(words, entries)
}

func appendWords(words []string, more ...[]byte) []string {
	for _, word := range more {
		words = append(words, string(word))
	}
	return words
}

// writeStream writes the commands with which any Redis rebuilds a stream. These cannot set when a consumer
// was seen, and XCLAIM ignores a pending entry that was deleted from the stream.
func (c *commandWriter) writeStream(key string, rows Members) error {
	var setID []string // sent after the entries
	var entries int64
	endEntries := func() {
		if setID != nil && entries == 0 {
			WriteCommand(c.w, "XADD", key, "MAXLEN", "0", "0-1", "", "")
		}
		if setID != nil && entries > 0 && setID[4] == strconv.FormatInt(entries, 10) && setID[6] == "0-0" {
			setID = setID[:3] // which Redis 6 accepts too
		}
		if setID != nil {
			WriteCommand(c.w, setID...)
		}
		setID = nil
	}
	err := joinOwners(rows)(func(m *Member) error {
		switch row, w := m.Row, appendWords(nil, m.Row...); row.Kind() {
		case rdb.RowEntry:
			entries++
			WriteCommand(c.w, append([]string{"XADD", key}, w[1:]...)...)
		case rdb.RowStream:
			setID = []string{"XSETID", key, w[3], "ENTRIESADDED", w[5], "MAXDELETEDID", w[4]}
		case rdb.RowGroup:
			endEntries()
			WriteCommand(c.w, "XGROUP", "CREATE", key, w[1], w[2], "MKSTREAM", "ENTRIESREAD", w[3])
		case rdb.RowConsumer:
			WriteCommand(c.w, "XGROUP", "CREATECONSUMER", key, w[1], w[2])
		case rdb.RowPending:
			WriteCommand(c.w, "XCLAIM", key, w[1], w[3], "0", w[2], "TIME", w[4], "RETRYCOUNT", w[5], "JUSTID", "FORCE")
		}
		return c.stickyError()
	})
	endEntries()
	return err
}
