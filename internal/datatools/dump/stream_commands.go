package dump

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/kv/rdb"
)

func appendWords(words []string, more ...[]byte) []string {
	for _, word := range more {
		words = append(words, string(word))
	}
	return words
}

// DropSpentOptions turns an XADD or XTRIM that Redis has logged or replicated into a command that a client
// may send. Redis makes an approximate threshold exact, but keeps LIMIT, which is a syntax error without "~".
// It also keeps the IDs of an idempotent producer, although it has already ruled out a duplicate.
// usesGroups reports the options ACKED and DELREF.
func DropSpentOptions(words []string) (_ []string, usesGroups bool) {
	for i := 2; i < len(words); i++ {
		switch option, hasValue := strings.ToUpper(words[i]), i+1 < len(words); {
		case option == "NOMKSTREAM" || option == "KEEPREF":
		case option == "ACKED" || option == "DELREF":
			usesGroups = true
		case hasValue && (option == "MAXLEN" || option == "MINID"):
			if i++; words[i] == "=" {
				i++
			}
		case option == "IDMP" && i+2 < len(words):
			words = slices.Delete(words, i, i+3)
			i--
		case hasValue && (option == "LIMIT" || option == "IDMPAUTO"):
			words = slices.Delete(words, i, i+2)
			i--
		default: // the ID, which the fields follow
			return words, usesGroups
		}
	}
	return words, usesGroups
}

// writeStream writes the commands with which any Redis rebuilds a stream. These cannot set when a consumer
// was seen, and XCLAIM ignores a pending entry that was deleted from the stream.
func (c *commandWriter) writeStream(key string, rows Members) error {
	var setID []string // sent after the entries
	var entries int64
	endEntries := func() {
		if setID != nil && entries == 0 {
			c.writeCommand("XADD", key, "MAXLEN", "0", "0-1", "", "")
		}
		if setID != nil && entries > 0 && setID[4] == strconv.FormatInt(entries, 10) && setID[6] == "0-0" {
			setID = setID[:3] // which Redis 6 accepts too
		}
		if setID != nil {
			c.writeCommand(setID...)
		}
		setID = nil
	}
	err := joinOwners(rows)(func(m *Member) error {
		switch row, w := m.Row, appendWords(nil, m.Row...); row.Kind() {
		case rdb.RowEntry:
			entries++
			c.writeCommand(append([]string{"XADD", key}, w[1:]...)...)
		case rdb.RowStream:
			setID = []string{"XSETID", key, w[3], "ENTRIESADDED", w[5], "MAXDELETEDID", w[4]}
		case rdb.RowGroup:
			endEntries()
			c.writeCommand("XGROUP", "CREATE", key, w[1], w[2], "MKSTREAM", "ENTRIESREAD", w[3])
		case rdb.RowConsumer:
			c.writeCommand("XGROUP", "CREATECONSUMER", key, w[1], w[2])
		case rdb.RowPending:
			c.writeCommand("XCLAIM", key, w[1], w[3], "0", w[2], "TIME", w[4], "RETRYCOUNT", w[5], "JUSTID", "FORCE")
		}
		return c.stickyError()
	})
	endEntries()
	return err
}
