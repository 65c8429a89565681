package keydir

import (
	"math"

	"github.com/distributedstorage/ds/internal/kv"
)

// An expired record stays in its table until the router has it collected. To count the live records without
// reading them all, a table keeps a schedule of its upcoming expiries. The first count that needs the
// schedule builds it, so a database that is never counted has no schedule.

// scheduleMillis is how far beyond the latest count a new schedule reaches.
const scheduleMillis = 5 * 60_000

// schedule accounts for all of a table's live records that expire by from + scheduleMillis. Its times are
// Unix milliseconds.
type schedule struct {
	from    int64
	counted int64 // time of the latest count
	expired int64 // records that had expired by then
	// pending has the later expiries, as offsets from the time from, in any order. A negative offset cancels
	// a positive one: its record was replaced or removed.
	pending []int32
	next    int64 // lower bound on the times in pending
}

// CountLive returns the number of a database's records in a partition that are live at now, in Unix
// milliseconds. visited is the number of records that it had to read, which is usually zero.
func (d *Directory) CountLive(p kv.Partition, db kv.DB, now int64) (live uint64, visited int) {
	t := d.table(p, db)
	if t == nil {
		return 0, 0
	}
	if t.keyspace.Expires == 0 || now < t.earliestExpiry {
		return t.keyspace.Keys, 0
	}
	if s := t.schedule; s == nil || now < s.counted || now-s.from > scheduleMillis {
		t.schedule, visited = newSchedule(now), t.count
		t.eachExpiry(func(expiry int64) { t.schedule.add(expiry, 1) })
	}
	t.schedule.advance(now)
	return t.keyspace.Keys - uint64(t.schedule.expired), visited
}

func newSchedule(now int64) *schedule { return &schedule{from: now, counted: now, next: math.MaxInt64} }

// add adds a record's expiry (n = 1) or subtracts it (n = -1).
func (s *schedule) add(expiry, n int64) {
	switch {
	case expiry <= s.counted:
		s.expired += n
	case expiry <= s.from+scheduleMillis:
		s.pending, s.next = append(s.pending, int32(n*(expiry-s.from))), min(s.next, expiry)
	}
}

// advance moves the expiries up to now from pending to expired.
func (s *schedule) advance(now int64) {
	if s.counted = now; now < s.next {
		return
	}
	due, next, kept := int32(now-s.from), int32(math.MaxInt32), s.pending[:0]
	for _, signed := range s.pending {
		if offset := max(signed, -signed); offset > due {
			kept, next = append(kept, signed), min(next, offset)
		} else {
			s.expired += int64(signed>>31 | 1)
		}
	}
	s.pending, s.next = kept, s.from+int64(next)
}

// updateSchedule adds an expiry to the table's schedule, if it has one, or subtracts it. It drops a schedule
// that has grown longer than twice the table, which bounds its memory.
func (t *table) updateSchedule(expiry, n int64) {
	if s := t.schedule; s != nil {
		if s.add(expiry, n); len(s.pending) > 2*t.count+16 {
			t.schedule = nil
		}
	}
}
