package engine

import "math"

// The memory of a group and of a reduction, and that of an entry of a map without its key.
const groupBytes, reductionBytes, entryBytes = 64, 96, 48

// grouping is GROUPBY. Its groups are in the order of their first records.
type grouping struct {
	keySlots []int
	reducers []reducer
	scope    *scope // of the groups: the keys, the results of the reducers, and what later steps add
}

// reducer is REDUCE.
type reducer struct {
	name      string
	start     func(*reducer) reduction
	input     *string // nil for COUNT
	inputSlot int
	by        *sortKey // of FIRST_VALUE, or nil
}

// reduction is the state of a reducer for one group.
type reduction interface {
	// add returns the growth of the reduction's memory.
	add(r *record) (bytes int)
	finish() value
}

var reductions = map[string]func(*reducer) reduction{
	"COUNT":          func(*reducer) reduction { return new(counter) },
	"COUNT_DISTINCT": func(r *reducer) reduction { return &distinctValues{slot: r.inputSlot} },
	"TOLIST":         func(r *reducer) reduction { return &distinctValues{slot: r.inputSlot, lists: true} },
	"SUM":            func(r *reducer) reduction { return &summation{slot: r.inputSlot} },
	"AVG":            func(r *reducer) reduction { return &summation{slot: r.inputSlot, averages: true} },
	"MIN":            func(r *reducer) reduction { return &extremum{r.inputSlot, math.Min, math.Inf(1)} },
	"MAX":            func(r *reducer) reduction { return &extremum{r.inputSlot, math.Max, math.Inf(-1)} },
	"FIRST_VALUE":    func(r *reducer) reduction { return &firstValue{reducer: r} },
}

type group struct {
	record     *record
	reductions []reduction
}

// grouper is a grouping that runs.
type grouper struct {
	*grouping
	run      *Run
	groups   []*group
	byKey    map[string]*group
	identity []byte
}

func (g *grouping) start(run *Run, next stage) stage {
	s := &grouper{grouping: g, run: run, byKey: map[string]*group{}}
	return stage{add: s.add, flush: func() {
		run.Total = len(s.groups)
		for _, finished := range s.groups {
			for i, reduced := range finished.reductions {
				finished.record.values[len(g.keySlots)+i] = reduced.finish()
			}
			if !run.spend(rowCost * g.scope.width) {
				return
			}
			next.add(finished.record)
		}
		next.flush()
	}}
}

func (s *grouper) add(r *record) {
	s.identity = s.identity[:0]
	for _, slot := range s.keySlots {
		if _, isList := r.values[slot].([]value); isList {
			s.run.fail("ERR GROUPBY is not supported for the result of TOLIST")
		}
		s.identity = appendIdentity(s.identity, r.values[slot])
		if !s.run.spend(measureValue(r.values[slot])) || !s.run.checkScratch(len(s.identity)) {
			return
		}
	}
	found := s.byKey[string(s.identity)]
	if found == nil {
		found = s.addGroup(r)
	}
	for i, reduced := range found.reductions {
		if !s.run.hold(reduced.add(r)) || !s.run.spend(s.reducers[i].measureInput(r)) {
			return
		}
	}
}

func (r *reducer) measureInput(from *record) int {
	if r.input == nil {
		return rowCost
	}
	return measureValue(from.values[r.inputSlot])
}

func (s *grouper) addGroup(first *record) *group {
	if len(s.groups) == maxGroups {
		s.run.fail("ERR GROUPBY is limited to %d groups", maxGroups)
	}
	added := &group{record: &record{values: make([]value, s.scope.width)}}
	for i, slot := range s.keySlots {
		added.record.values[i] = orNull(first.values[slot])
	}
	for i := range s.reducers {
		added.reductions = append(added.reductions, s.reducers[i].start(&s.reducers[i]))
	}
	s.groups = append(s.groups, added)
	s.byKey[string(s.identity)] = added
	s.run.hold(groupBytes + entryBytes + len(s.identity) + added.record.memory() + reductionBytes*len(s.reducers))
	return added
}

type counter struct{ count float64 }

func (c *counter) add(*record) int {
	c.count++
	return 0
}

func (c *counter) finish() value { return c.count }

// summation skips values that are not numbers. As in Redis, its result is NaN if there is no other.
type summation struct {
	slot       int
	averages   bool
	sum, count float64
}

func (s *summation) add(r *record) int {
	if number, ok := toNumber(r.values[s.slot]); ok {
		s.sum += number
		s.count++
	}
	return 0
}

func (s *summation) finish() value {
	if s.averages || s.count == 0 {
		return s.sum / s.count
	}
	return s.sum
}

type extremum struct {
	slot   int
	choose func(x, y float64) float64
	best   float64
}

func (e *extremum) add(r *record) int {
	if number, ok := toNumber(r.values[e.slot]); ok {
		e.best = e.choose(e.best, number)
	}
	return 0
}

func (e *extremum) finish() value { return e.best }

// distinctValues counts or lists the distinct values of a property. The elements of a list count as values.
type distinctValues struct {
	slot  int
	lists bool
	seen  map[string]struct{}
	list  []value
}

func (d *distinctValues) add(r *record) int { return d.addValue(r.values[d.slot]) }

func (d *distinctValues) addValue(v value) (bytes int) {
	const emptyMapBytes = 256
	if list, isList := v.([]value); isList {
		for _, item := range list {
			bytes += d.addValue(item)
		}
		return bytes
	}
	identity := appendIdentity(nil, v)
	if _, known := d.seen[string(identity)]; known || isAbsent(v) {
		return 0
	}
	if d.seen == nil {
		d.seen = map[string]struct{}{}
		bytes += emptyMapBytes
	}
	d.seen[string(identity)] = struct{}{}
	if d.lists {
		d.list = append(d.list, v)
		bytes += measureValue(v)
	}
	return bytes + entryBytes + len(identity)
}

func (d *distinctValues) finish() value {
	if d.lists {
		return d.list
	}
	return float64(len(d.seen))
}

// firstValue keeps the value of the first record, in the order of BY if there is one.
type firstValue struct {
	*reducer
	chosen, rank value // chosen is nil before the first record
}

func (f *firstValue) add(r *record) int {
	var rank value
	if f.by != nil && !isAbsent(r.values[f.by.slot]) {
		rank = r.values[f.by.slot]
	}
	if f.chosen != nil && (rank == nil || f.by.compare(rank, f.rank) >= 0) {
		return 0
	}
	before := measureValue(f.chosen) + measureValue(f.rank)
	f.chosen = orNull(r.values[f.inputSlot])
	f.rank = rank
	return measureValue(f.chosen) + measureValue(f.rank) - before
}

func (f *firstValue) finish() value { return f.chosen }
