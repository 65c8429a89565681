package dump

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// rowForm is the form of a stream's row in JSON Lines, which is an array.
type rowForm struct {
	// words has a letter for each word after the first: t is text, i an ID, n a number, and - is left out.
	// An entry continues with its fields and values.
	words string
	usage string
}

var rowForms = map[string]rowForm{
	rdb.RowEntry:    {"i", `["entry",ID,FIELD,VALUE,…]`},
	rdb.RowStream:   {"--iin-", `["stream",LAST-ID,MAX-DELETED-ID,ENTRIES-ADDED]`},
	rdb.RowGroup:    {"tin--", `["group",GROUP,LAST-DELIVERED-ID,ENTRIES-READ]`},
	rdb.RowConsumer: {"ttnn-", `["consumer",GROUP,CONSUMER,SEEN-TIME,ACTIVE-TIME]`},
	rdb.RowPending:  {"titnn", `["pending",GROUP,ID,CONSUMER,DELIVERY-TIME,DELIVERY-COUNT]`},

	rdb.RowRetention: {"nn", `["idmp-retention",SECONDS,PAIRS]`},
	rdb.RowPair:      {"tti", `["idmp-pair",PRODUCER,MESSAGE,ID]`},
	rdb.RowCounters:  {"nn", `["idmp-counters",ADDED,DUPLICATES]`},
}

// letter returns the letter for the word at an index of a row.
func (f rowForm) letter(index int) byte {
	if index == 0 || index > len(f.words) {
		return 't'
	}
	return f.words[index-1]
}

func (j *jsonWriter) writeRow(row rdb.Row) {
	form, separator := rowForms[row.Kind()], byte('[')
	for i, word := range row {
		if form.letter(i) == '-' {
			continue
		}
		_ = j.w.WriteByte(separator)
		if separator = ','; form.letter(i) == 'n' {
			_, _ = j.w.Write(word)
		} else {
			j.writeText(word)
		}
	}
	_ = j.w.WriteByte(']')
}

var errNoRow = errors.New(`a stream has the form [["entry","1-0","field","value"],…], and may also have the rows "stream", "group", "consumer", "pending", "idmp-retention", "idmp-pair" and "idmp-counters"`)

// readRow reads a row of a stream into the current member.
func (j *jsonReader) readRow(s *jsonScanner) (err error) {
	a := &j.array
	if c, err := s.peek(); err != nil {
		return err
	} else if c != '[' {
		return errNoRow
	}
	_, _ = s.r.Discard(1)
	if a.word, err = j.readText(s, a.word); err != nil {
		return err
	}
	form, known := rowForms[string(a.word)]
	if !known {
		return errNoRow
	}
	row := a.member.Row.Reset(string(a.word))
	for c := byte(','); len(row) <= rdb.MaxRowWords; row = rdb.AppendWord(row, a.word) {
		for form.letter(len(row)) == '-' {
			row = row.AppendNumbers(0)
		}
		if c, err = s.expect(",]"); err != nil {
			return err
		} else if c == ']' {
			break
		}
		if a.word, err = j.readWord(s, form.letter(len(row))); err != nil {
			return fmt.Errorf("%w: the row has the form %s", err, form.usage)
		}
	}
	a.member.Row = row
	if !row.Complete() || len(row) > rdb.MaxRowWords {
		return fmt.Errorf("a row of a stream has the form %s", form.usage)
	}
	return a.order.check(row)
}

func (j *jsonReader) readWord(s *jsonScanner, letter byte) ([]byte, error) {
	if letter == 'n' {
		n, err := j.readInteger(s)
		if err == nil && n < -1 {
			err = fmt.Errorf("%d is negative", n)
		}
		return strconv.AppendInt(j.array.word[:0], n, 10), err
	}
	word, err := j.readText(s, j.array.word)
	if err == nil && letter == 'i' {
		_, err = rdb.ParseStreamID(word)
	}
	return word, err
}

func (j *jsonReader) readInteger(s *jsonScanner) (int64, error) {
	if _, err := s.peek(); err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(s.readNumber(), 10, 64)
	if err != nil {
		return 0, errors.New("expected a whole number without quotes")
	}
	return n, nil
}

// rowOrder checks that the rows of a stream agree with each other.
type rowOrder struct {
	entries   int64
	top       rdb.StreamID // of the last entry
	hasStream bool
	lastID    rdb.StreamID
	added     int64
	group     []byte // nil before the first one
	unnamed   bool   // the group has a consumer whose name is empty

	inProducers bool
	producer    []byte // of the last pair
}

// checkProducerRow checks a row for which OfProducers is true.
func (o *rowOrder) checkProducerRow(row rdb.Row) error {
	switch kind := row.Kind(); {
	case kind == rdb.RowRetention && o.inProducers:
		return fmt.Errorf("the %s row must precede the other rows of producers", kind)
	case kind == rdb.RowRetention && !row.Retention().Valid():
		return fmt.Errorf("the %s row needs 1 to %d seconds, and 1 to %d pairs", kind, rdb.MaxRetention.Seconds, rdb.MaxRetention.Pairs)
	case kind == rdb.RowCounters && min(row.Number(1), row.Number(2)) < 0:
		return fmt.Errorf("the %s row has a negative number", kind)
	case kind == rdb.RowPair && bytes.Compare(row[1], o.producer) < 0:
		return fmt.Errorf("the %s rows must be sorted by producer, and %.60q comes too late", kind, row[1])
	case kind == rdb.RowPair:
		o.producer = append(o.producer[:0], row[1]...)
	}
	o.inProducers = true
	return nil
}

func (o *rowOrder) check(row rdb.Row) error {
	switch kind := row.Kind(); {
	case row.OfProducers():
		return o.checkProducerRow(row)
	case o.inProducers:
		return fmt.Errorf("the %s row must precede the rows of producers", kind)
	case kind == rdb.RowGroup:
		o.group, o.unnamed = append([]byte{}, row[1]...), false
	case kind == rdb.RowConsumer || kind == rdb.RowPending:
		if o.group == nil || !bytes.Equal(o.group, row[1]) {
			return fmt.Errorf("a %s row must follow the row of its group %.60q", kind, row[1])
		}
		if o.unnamed = o.unnamed || kind == rdb.RowConsumer && len(row[2]) == 0; kind == rdb.RowPending && len(row[3]) == 0 && !o.unnamed {
			return errUnowned
		}
	case o.group != nil:
		return fmt.Errorf("the %s row must precede the groups", kind)
	case kind == rdb.RowStream && o.hasStream:
		return errors.New("a stream has two stream rows")
	case kind == rdb.RowStream:
		if o.hasStream, o.lastID, o.added = true, row.ID(3), row.Number(5); row.ID(4).Compare(o.lastID) > 0 {
			return errors.New("the highest deleted ID of a stream exceeds its last ID")
		}
	case row.ID(1).Compare(o.top) <= 0:
		return fmt.Errorf("the IDs of a stream must ascend from 0-1, and %s does not", row[1])
	default:
		o.entries, o.top = o.entries+1, row.ID(1)
	}
	if o.hasStream && (o.top.Compare(o.lastID) > 0 || o.entries > o.added) {
		return errors.New("the stream row has a lower last ID, or fewer entries added, than the entries show")
	}
	return nil
}
