package transfer

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// This file is the part of snapshotReader that reads the members of snapshots. The store serves one slice of
// a snapshot at a time, so a pipeline has a slice of each snapshot of a group.

const (
	// sliceMembers is how many members one command asks for. The store also limits the bytes of a reply.
	sliceMembers = 4000
	// maxGroupCost limits the memory for a group, and the time for which it occupies the router.
	maxGroupCost = 8 << 20
	// maxBufferedCost is the cost above which a snapshot is read alone, and not held in memory.
	maxBufferedCost = maxGroupCost / 2
)

// readSnapshots adds snapshots to the spool, and drops them. They must be sorted by cost. It calls between
// after each group, and after each slice of a snapshot that is read alone.
func (r *snapshotReader) readSnapshots(rest []*snapshot, between func() error) (err error) {
	for len(rest) > 0 && err == nil {
		n, cost := 1, rest[0].cost
		for ; n < min(len(rest), pageKeys) && rest[n].cost <= maxBufferedCost && cost+rest[n].cost <= maxGroupCost; n++ {
			cost += rest[n].cost
		}
		if n == 1 {
			err = r.readAlone(rest[0], between)
		} else if err = r.readGroup(rest[:n]); err == nil {
			err = between()
		}
		if err == nil {
			err = r.drop(rest[:n])
		}
		rest = rest[n:]
	}
	return err
}

// partialCollection is a snapshot with the members that have been read so far.
type partialCollection struct {
	*snapshot
	members []dump.Member
}

func (p *partialCollection) add(m *dump.Member) error {
	words := slices.Concat(m.Name, m.Value)
	kept := dump.Member{Name: words[:len(m.Name)], Value: words[len(m.Name):], Score: m.Score, Expiry: m.Expiry}
	for _, word := range m.Row {
		kept.Row = rdb.AppendWord(kept.Row, word)
	}
	p.members = append(p.members, kept)
	return nil
}

// readGroup reads snapshots in as many round trips as the largest has slices.
func (r *snapshotReader) readGroup(group []*snapshot) error {
	open := make([]partialCollection, len(group))
	for i, s := range group {
		open[i].snapshot = s
	}
	for len(open) > 0 {
		for _, p := range open {
			r.requestSlice(p.snapshot, int64(len(p.members)))
		}
		if err := r.client.flush(); err != nil {
			return err
		}
		var unfinished []partialCollection
		for _, p := range open {
			more, err := r.continueCollection(&p)
			if err = r.skipIfDamaged(&p.Record, err); err != nil {
				return err
			} else if more {
				unfinished = append(unfinished, p)
			}
		}
		open = unfinished
	}
	return nil
}

// continueCollection reads the next slice of p, and reports whether more follow. With the last one, it adds
// the collection to the spool.
func (r *snapshotReader) continueCollection(p *partialCollection) (more bool, err error) {
	n, err := r.beginSlice(p.snapshot)
	if err != nil {
		return false, err
	} else if int64(len(p.members))+n < p.Len {
		return true, r.readSlice(p.snapshot, n, p.add)
	}
	record := p.Record
	record.Members = func(visit func(*dump.Member) error) error {
		for i := range p.members {
			if err := visit(&p.members[i]); err != nil {
				return err
			}
		}
		return r.readSlice(p.snapshot, n, visit)
	}
	return false, r.put(&record, p.fromScan)
}

// readAlone writes each slice of a snapshot to the spool as it arrives.
func (r *snapshotReader) readAlone(s *snapshot, between func() error) error {
	record := s.Record
	record.Members = func(visit func(*dump.Member) error) (err error) {
		for from, n := int64(0), int64(0); from < s.Len && err == nil; from += n {
			r.requestSlice(s, from)
			if err = r.client.flush(); err == nil {
				n, err = r.beginSlice(s)
			}
			if err == nil {
				err = r.readSlice(s, n, visit)
			}
			if err == nil {
				err = between()
			}
		}
		return err
	}
	return r.skipIfDamaged(&record, r.putOrPad(record, s.fromScan))
}

func (r *snapshotReader) requestSlice(s *snapshot, from int64) {
	r.client.send("DS", "SNAPSHOT", "READ", s.id, strconv.FormatInt(from, 10), strconv.Itoa(sliceMembers))
}

// beginSlice reads the header of a reply to DS SNAPSHOT READ, and returns the number of members in it.
func (r *snapshotReader) beginSlice(s *snapshot) (int64, error) {
	a, err := r.client.readHeader()
	if err != nil {
		return 0, err
	}
	each := int64(dump.WordsPerMember(s.Type))
	if s.FieldsExpire {
		each++
	}
	if a.n /= each; a.n <= 0 {
		return 0, fmt.Errorf("the store returned fewer than the %d members of %q", s.Len, s.Key)
	}
	return a.n, nil
}

// readSlice reads n members of a reply.
func (r *snapshotReader) readSlice(s *snapshot, n int64, visit func(*dump.Member) error) (err error) {
	m := &r.member
	*m = dump.Member{Name: m.Name[:0], Value: m.Value[:0], Row: m.Row[:0]}
	for ; n > 0 && err == nil; n-- {
		if s.Type == kv.TypeStream {
			err = r.readRow(m)
		} else {
			err = r.readMember(s, m)
		}
		if err == nil {
			err = visit(m)
		}
	}
	return err
}

func (r *snapshotReader) readMember(s *snapshot, m *dump.Member) (err error) {
	if m.Name, err = r.client.readBulkInto(m.Name); err == nil && dump.WordsPerMember(s.Type) == 2 {
		m.Value, err = r.client.readBulkInto(m.Value)
	}
	switch {
	case err != nil:
	case s.Type == kv.TypeSortedSet:
		m.Score, err = dump.ParseScore(m.Value)
	case s.FieldsExpire:
		if r.word, err = r.client.readBulkInto(r.word); err == nil {
			m.Expiry, err = strconv.ParseInt(string(r.word), 10, 64)
		}
		m.Expiry = max(0, m.Expiry)
	}
	return err
}

func (r *snapshotReader) readRow(m *dump.Member) error {
	a, err := r.client.readHeader()
	for m.Row = m.Row[:0]; a.n > 0 && err == nil; a.n-- {
		r.word, err = r.client.readBulkInto(r.word)
		m.Row = rdb.AppendWord(m.Row, r.word)
	}
	if err == nil && !m.Row.Complete() {
		return fmt.Errorf("%w: a stream has the row %.40q", errProtocol, m.Row)
	}
	return err
}

// readBulkInto reads a reply that is a bulk string into buf, which it overwrites.
func (c *conn) readBulkInto(buf []byte) ([]byte, error) {
	a, err := c.readHeader()
	if err != nil {
		return buf, err
	} else if a.kind != '$' || a.n < 0 {
		return buf, fmt.Errorf("%w: expected a member, but found %q", errProtocol, a.kind)
	}
	buf = slices.Grow(buf[:0], int(a.n)+2)[:a.n+2]
	if _, err := io.ReadFull(c.r, buf); err != nil {
		return buf, connLostError{err}
	}
	return buf[:a.n], nil
}
