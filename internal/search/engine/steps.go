package engine

import (
	"cmp"
	"math"
	"slices"
	"unsafe"
)

// record is a hit or a group on its way through the steps.
type record struct {
	row    uint32  // of a hit; valid under the index's lock
	values []value // by slot
	others []value // the names and values of LOAD * on a hash
}

func (r *record) memory() int {
	return int(unsafe.Sizeof(*r)) + measureValue(r.values) + measureValue(r.others)
}

// stage is a step that runs. It gets each record, and then one call of flush.
type stage struct {
	add   func(*record)
	flush func()
}

// step is a part of a plan.
type step interface {
	// start returns a stage that passes its records to next.
	start(run *Run, next stage) stage
}

func (run *Run) startSteps(steps []step, last stage) stage {
	for _, s := range slices.Backward(steps) {
		last = s.start(run, last)
	}
	return last
}

// rowReader returns a value of a row that shares no memory with the index.
type rowReader func(run *Run, row uint32) value

func readKey(run *Run, row uint32) value   { return run.index.key(row) }
func readScore(run *Run, row uint32) value { return run.getScore(row) }

func readDistance(c *vectorClause) rowReader {
	return func(run *Run, row uint32) value { return omitNaN(run.distance(c, row)) }
}

func omitNaN(number float64) value {
	if math.IsNaN(number) {
		return nil
	}
	return number
}

// readField returns a reader of the first value of a numeric, tag or text field.
func readField(f *field, lower bool) rowReader {
	return func(run *Run, row uint32) value {
		switch c := run.readCell(f, row); {
		case len(c.numbers) > 0:
			return c.numbers[0]
		case len(c.texts) == 0:
			return nil
		case lower:
			return string(appendLower(nil, c.texts[0]))
		default:
			return string(c.texts[0])
		}
	}
}

// rowLoad fills a slot from the index.
type rowLoad struct {
	slot int
	read rowReader
}

func (l rowLoad) start(run *Run, next stage) stage {
	return stage{flush: next.flush, add: func(r *record) {
		r.values[l.slot] = l.read(run, r.row)
		size := measureValue(r.values[l.slot])
		if run.hold(size) && run.spend(size) {
			next.add(r)
		}
		run.held -= size // a step that keeps the value has counted it
	}}
}

// application is APPLY.
type application struct {
	expression expression
	slot       int
}

func (a application) start(run *Run, next stage) stage {
	return stage{flush: next.flush, add: func(r *record) {
		r.values[a.slot] = a.expression(&run.budget, r)
		if run.err == nil {
			next.add(r)
		}
	}}
}

// condition is FILTER.
type condition struct{ expression expression }

func (c condition) start(run *Run, next stage) stage {
	return stage{flush: next.flush, add: func(r *record) {
		if isTrue(c.expression(&run.budget, r)) && run.err == nil {
			next.add(r)
		} else {
			run.Total--
		}
	}}
}

// arrangement is SORTBY, LIMIT, or both.
type arrangement struct {
	keys          []sortKey
	offset, limit int
}

func (a *arrangement) start(run *Run, next stage) stage {
	page := a.startPage(run, next)
	if a.keys == nil {
		return page
	}
	s := &sorter{run: run, keys: a.keys, count: a.offset + a.limit + run.margin}
	return stage{add: s.add, flush: func() {
		s.keepFirst()
		for i := 0; i < len(s.kept) && run.err == nil; i++ {
			r := s.kept[i].record
			s.kept[i].record = nil
			run.held -= r.memory()
			page.add(r)
		}
		page.flush()
	}}
}

func (a *arrangement) startPage(run *Run, next stage) stage {
	position := -a.offset
	return stage{flush: next.flush, add: func(r *record) {
		if position >= a.limit {
			run.addNeighbor(r)
		} else if position >= 0 {
			next.add(r)
		}
		position++
	}}
}

// sorter finds the first count records of an order. It holds at most about twice as many.
type sorter struct {
	run   *Run
	keys  []sortKey
	count int
	added int
	kept  []numberedRecord
}

type numberedRecord struct {
	*record
	number int
}

func (s *sorter) add(r *record) {
	s.kept = append(s.kept, numberedRecord{r, s.added})
	s.added++
	s.run.hold(r.memory())
	if len(s.kept) > 2*s.count {
		s.keepFirst()
	}
}

func (s *sorter) keepFirst() {
	slices.SortFunc(s.kept, s.compare)
	count := min(s.count, len(s.kept))
	for _, dropped := range s.kept[count:] {
		s.run.held -= dropped.memory()
	}
	s.kept = slices.Delete(s.kept, count, len(s.kept))
}

// compare keeps the order of equal records. As in a search, a descending last key reverses it.
func (s *sorter) compare(a, b numberedRecord) int {
	for _, key := range s.keys {
		if !s.run.spend(measureValue(a.values[key.slot])) {
			return 0
		}
		if order := key.compare(a.values[key.slot], b.values[key.slot]); order != 0 {
			return order
		}
	}
	if s.keys[len(s.keys)-1].descending {
		return cmp.Compare(b.number, a.number)
	}
	return cmp.Compare(a.number, b.number)
}

// compare puts a missing value last in both directions.
func (k *sortKey) compare(a, b value) int {
	switch {
	case a == nil || b == nil:
		return compareBools(a == nil, b == nil)
	case k.descending:
		return orderValues(b, a)
	}
	return orderValues(a, b)
}
