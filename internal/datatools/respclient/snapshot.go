package respclient

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// sliceMembers is how many members one DS SNAPSHOT READ asks for. The store also limits the bytes of a reply.
const sliceMembers = 4000

// Snapshot is a collection of a store as of one moment. It ends with its connection.
type Snapshot struct {
	dump.Record    // without Members
	id             string
	wordsPerMember int64
	items          int64  // that the store sends: members, pieces of a document or a string, or rows of a filter
	text           []byte // the pieces so far
}

// ParseSnapshot parses the reply to DS SNAPSHOT TAKE.
func ParseSnapshot(db int, key string, taken respcodec.Reply) (*Snapshot, error) {
	fields := taken.Items // ID, type, length, expiry, and the bytes of a string
	if len(fields) < 4 {
		return nil, cmp.Or(taken.Err(), respcodec.ErrProtocol)
	}
	name, fieldsExpire := strings.CutSuffix(fields[1].Text, "-with-expiry")
	t, known := dump.ParseType(strings.TrimPrefix(name, "paged-"))
	if !known {
		return nil, fmt.Errorf("%q has the type %.40q, which is newer than this dsctl", key, fields[1].Text)
	}
	r := dump.Record{DB: db, Key: []byte(key), Type: t, FieldsExpire: fieldsExpire, Len: fields[2].N, Expiry: max(0, fields[3].N)}
	s := &Snapshot{Record: r, id: strconv.FormatInt(fields[0].N, 10), items: r.Len}
	s.wordsPerMember = int64(dump.CommandsOf(t).WordsPerMember())
	if t == kv.TypeString {
		s.Size = fields[len(fields)-1].N
	}
	if fieldsExpire {
		s.wordsPerMember++
	}
	switch dump.ShapeOf(t) {
	case dump.Whole:
		s.Len = 1
	case dump.Chunked:
		s.wordsPerMember = 1 // a row of chunks
	}
	return s, nil
}

// DropCommand returns the command that ends the snapshot.
func (s *Snapshot) DropCommand() []string { return []string{"DS", "SNAPSHOT", "DROP", s.id} }

// ReadSnapshots reads snapshots to their ends, and returns the store's refusal or nil for each. The store
// serves one slice of a snapshot at a time, so a round trip has a slice of each. between, unless nil, is
// called after each round trip. use must iterate over a slice once; the rules of Stream apply to it.
func (c *Conn) ReadSnapshots(all []*Snapshot, between func() error, use func(i int, slice dump.Members, last bool) error) (refusals []error, err error) {
	refusals, positions := make([]error, len(all)), make([]int64, len(all))
	var members memberReader
	for {
		var p Pipeline
		var asked []int
		for i, s := range all {
			if positions[i] < s.items && refusals[i] == nil {
				p.Add("DS", "SNAPSHOT", "READ", s.id, strconv.FormatInt(positions[i], 10), strconv.Itoa(sliceMembers))
				asked = append(asked, i)
			}
		}
		if err != nil || len(asked) == 0 {
			return refusals, err
		}
		err = c.Stream(&p, func(command int, in *respcodec.Reader) error {
			i := asked[command]
			header, err := in.ReadHeader()
			if refusals[i] = header.Err(); err != nil || header.IsError() {
				return err
			}
			s, n := all[i], header.N/all[i].wordsPerMember
			if positions[i] += n; n <= 0 {
				return fmt.Errorf("%s returned fewer than the %d members of %q", c.Name, s.items, s.Key)
			}
			members.Reader = in
			last := positions[i] >= s.items
			slice := func(visit func(*dump.Member) error) error { return members.readSlice(s, n, visit) }
			if dump.ShapeOf(s.Type) == dump.Whole && s.Type != kv.TypeString {
				slice = s.joinPieces(slice, last)
			}
			return use(i, slice, last)
		})
		if err == nil && between != nil {
			err = between()
		}
	}
}

// joinPieces turns a slice of pieces into one without members or, if it is the last, with the whole text.
func (s *Snapshot) joinPieces(pieces dump.Members, last bool) dump.Members {
	return func(visit func(*dump.Member) error) error {
		err := pieces(func(piece *dump.Member) error {
			s.text = append(s.text, piece.Name...)
			return nil
		})
		if err != nil || !last {
			return err
		}
		whole := dump.Member{Name: s.text}
		s.text = nil
		return visit(&whole)
	}
}

// ReadSnapshot is ReadSnapshots for one snapshot.
func (c *Conn) ReadSnapshot(s *Snapshot, between func() error, visit func(*dump.Member) error) error {
	refusals, err := c.ReadSnapshots([]*Snapshot{s}, between, func(_ int, slice dump.Members, _ bool) error { return slice(visit) })
	return cmp.Or(err, refusals[0])
}

// memberReader decodes the members of snapshots into buffers that it reuses.
type memberReader struct {
	*respcodec.Reader
	member dump.Member
	word   []byte
}

func (in *memberReader) readSlice(s *Snapshot, n int64, visit func(*dump.Member) error) (err error) {
	if dump.ShapeOf(s.Type) == dump.Chunked {
		return in.readChunks(n, visit)
	}
	for ; n > 0 && err == nil; n-- {
		err = in.readMember(s)
		isSkipped := err == nil && dump.FormOf(s.Type) == dump.Rows && in.member.Row.Kind() == rdb.RowSkip
		if err == nil && !isSkipped {
			err = visit(&in.member)
		}
	}
	return err
}

// readChunks reads rows of a chunked value. Each has the cursors and the bytes of any number of chunks.
func (in *memberReader) readChunks(rows int64, visit func(*dump.Member) error) (err error) {
	m := &in.member
	*m = dump.Member{Name: m.Name, Value: m.Value}
	for ; rows > 0 && err == nil; rows-- {
		var header respcodec.Reply
		header, err = in.ReadHeader()
		for chunks := header.N / 2; chunks > 0 && err == nil; chunks-- {
			m.Name, err = in.readWord(m.Name)
			if err == nil {
				m.Value, err = in.readWord(m.Value)
			}
			if err == nil {
				err = visit(m)
			}
		}
	}
	return err
}

func (in *memberReader) readMember(s *Snapshot) (err error) {
	m, form := &in.member, dump.FormOf(s.Type)
	if *m = (dump.Member{Name: m.Name[:0], Value: m.Value[:0], Row: m.Row[:0]}); form == dump.Rows {
		return in.readRow(m)
	}
	if m.Name, err = in.readWord(m.Name); err == nil && form == dump.Pairs {
		m.Value, err = in.readWord(m.Value)
	}
	if err != nil || form != dump.Scores && !s.FieldsExpire {
		return err
	}
	if in.word, err = in.readWord(in.word); err == nil && s.FieldsExpire {
		m.Expiry, err = strconv.ParseInt(string(in.word), 10, 64)
		m.Expiry = max(0, m.Expiry)
	} else if err == nil {
		m.Score, err = dump.ParseScore(in.word)
	}
	return err
}

func (in *memberReader) readRow(m *dump.Member) error {
	header, err := in.ReadHeader()
	for ; header.N > 0 && err == nil; header.N-- {
		in.word, err = in.readWord(in.word)
		m.Row = rdb.AppendWord(m.Row, in.word)
	}
	if err == nil && !m.Row.Complete() {
		return fmt.Errorf("%w: a stream has the row %.40q", respcodec.ErrProtocol, m.Row)
	}
	return err
}

// readWord reads a bulk string into buf, which it overwrites.
func (in *memberReader) readWord(buf []byte) ([]byte, error) {
	header, err := in.ReadHeader()
	if err != nil || header.Kind != '$' || header.N > respcodec.MaxBulkBytes {
		return buf, cmp.Or(err, fmt.Errorf("%w: expected a member, but found %c%d", respcodec.ErrProtocol, header.Kind, header.N))
	}
	buf = slices.Grow(buf[:0], int(header.N)+2)[:header.N+2]
	_, err = io.ReadFull(in, buf)
	return buf[:header.N], err
}
