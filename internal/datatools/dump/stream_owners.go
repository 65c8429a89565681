package dump

import (
	"encoding/binary"
	"errors"
	"sort"

	"github.com/distributedstorage/ds/internal/kv/rdb"
)

// pendingBytes is the length of a pending entry that waits for its owner: ID, delivery time, delivery count.
const pendingBytes = 32

var errUnowned = errors.New("a pending entry of a stream has no consumer")

// ownerJoin rewrites the rows of a stream in the order of RDB, which lists a group's pending entries before
// it names their owners. Each owned row becomes a pending row that names its consumer.
type ownerJoin struct {
	pending     spill // of the current group, by ID
	owned       int64
	next        int // the index after the last match
	inConsumers bool
	hasNamed    bool // a pending row of the group has named its consumer
	joined      Member
	b           [pendingBytes]byte
}

// joinOwners returns the rows of a stream without owned rows; see ownerJoin.
func joinOwners(rows Members) Members {
	return func(visit func(*Member) error) error {
		var j ownerJoin
		defer j.pending.reset()
		err := rows(func(m *Member) (err error) {
			if m, err = j.add(m); m == nil || err != nil {
				return err
			}
			return visit(m)
		})
		if err == nil {
			err = j.endGroup()
		}
		return err
	}
}

func (j *ownerJoin) endGroup() error {
	if j.owned*pendingBytes != j.pending.size() {
		return errUnowned
	}
	j.pending.reset()
	j.owned, j.next, j.inConsumers, j.hasNamed = 0, 0, false, false
	return nil
}

// add returns the row that takes the place of m, or nil.
func (j *ownerJoin) add(m *Member) (*Member, error) {
	e := binary.BigEndian
	switch row := m.Row; row.Kind() {
	case rdb.RowGroup:
		return m, j.endGroup()
	case rdb.RowConsumer:
		j.inConsumers = true
	case rdb.RowPending:
		if !j.inConsumers && len(row[3]) == 0 {
			_, err := j.pending.Write(e.AppendUint64(e.AppendUint64(row.ID(2).AppendRaw(j.b[:0]), uint64(row.Number(4))), uint64(row.Number(5))))
			return nil, err
		}
		j.hasNamed = true
	case rdb.RowOwned:
		if j.pending.size() == 0 {
			return nil, nil // the pending rows have named their consumers
		}
		if j.hasNamed && len(row[2]) > 0 {
			return nil, nil // only released entries are waiting, whose consumer is ""
		}
		if j.owned++; !j.find(row.ID(3)) {
			return nil, errors.Join(j.pending.err, errors.New("a consumer of a stream has an entry that is not pending"))
		}
		joined := rdb.AppendWord(rdb.AppendWord(j.joined.Row.Reset(rdb.RowPending), row[1]).AppendID(row.ID(3)), row[2])
		j.joined.Row = joined.AppendNumbers(int64(e.Uint64(j.b[16:])), int64(e.Uint64(j.b[24:])))
		return &j.joined, j.pending.err
	}
	return m, nil
}

// find reads the pending entry with an ID into j.b, and reports whether there is one.
func (j *ownerJoin) find(id rdb.StreamID) bool {
	n := int(j.pending.size() / pendingBytes)
	compare := func(i int) int {
		j.pending.readAt(j.b[:], int64(i)*pendingBytes)
		return id.Compare(rdb.DecodeRawID(j.b[:]))
	}
	at := j.next // a consumer usually owns runs of entries
	if at == n || compare(at) != 0 {
		var found bool
		if at, found = sort.Find(n, compare); !found {
			return false
		}
		compare(at)
	}
	j.next = at + 1
	return true
}
