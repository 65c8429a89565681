package command

import (
	"cmp"
	"iter"
	"math"

	"github.com/distributedstorage/ds/internal/command/geo"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands that search a geospatial index. They read only the ranges of scores that cover the area.
var (
	_ = RegisterOnKey(Command{Name: "geosearch", MinArgsForValue: 2}, geosearch(byOptions))
	_ = RegisterOnKey(Command{Name: "georadius_ro", MinArgsForValue: 2}, geosearch(aroundPoint))
	_ = RegisterOnKey(Command{Name: "georadiusbymember_ro", MinArgsForValue: 2}, geosearch(aroundMember))
	_ = RegisterOnKeys(Command{Name: "georadius", Differs: storedDistanceNote, MinArgsForValue: 2}, georadius(aroundPoint))
	_ = RegisterOnKeys(Command{Name: "georadiusbymember", Differs: storedDistanceNote, MinArgsForValue: 2}, georadius(aroundMember))
	_ = RegisterOnKeys(Command{Name: "geosearchstore", Differs: storedDistanceNote}, geosearchstore)
)

const storedDistanceNote = "the scores of STOREDIST can differ in their last digits."

// distanceWork is the cost of decoding a score and computing a distance, for tree.Reader.Charge.
const distanceWork = 4

func geosearch(form geoForm) keyHandler {
	return func(r *Record, args [][]byte, e *Env) Reply {
		return (&geoQuery{form: form}).run(r, nil, args, e)
	}
}

func georadius(form geoForm) func([]*Record, [][]byte, *Env) Reply {
	return func(rs []*Record, args [][]byte, e *Env) Reply {
		return (&geoQuery{form: form, mayStore: true}).run(rs[0], rs[len(rs)-1], args[1:], e)
	}
}

func geosearchstore(rs []*Record, args [][]byte, e *Env) Reply {
	return (&geoQuery{form: byOptions, mayStore: true, stores: true}).run(rs[1], rs[0], args[2:], e)
}

// run parses the arguments and searches the index. It writes destination only if they ask for that.
func (q *geoQuery) run(index, destination *Record, args [][]byte, e *Env) Reply {
	lookups := index.LookedUp(Reply{})
	c := index.open(kv.TypeSortedSet, e)
	if c == nil {
		return wrongType.withLookups(lookups)
	}
	if text := q.parse(args, c); text != "" {
		return ErrorReply(text).withLookups(lookups)
	}
	if q.stores {
		return q.store(c, destination, e).withLookups(lookups)
	}
	reply := Reply{Kind: Array}
	text := q.visitResults(c, e, func(match *sortItem) bool {
		reply.Add(q.describe(match, e))
		return !e.tooLong(len(reply.Bytes))
	})
	if e.tooLong(len(reply.Bytes)) {
		text = ErrReplyTooLarge
	}
	if text != "" {
		reply = ErrorReply(text)
	}
	return reply.withLookups(lookups)
}

// matches yields the members in the area. An item's value is its key in byScore, and its weight is its
// distance in meters.
func (q *geoQuery) matches(c *tree.Collection, e *Env) iter.Seq[sortItem] {
	return func(yield func(sortItem) bool) {
		found := int64(0)
		for _, scores := range q.area.ScoreRanges() {
			from, _, _ := c.Find(byScore, scoredKey(scores[0], nil))
			to, _, _ := c.Find(byScore, scoredKey(scores[1], nil))
			for it := range c.Items(byScore, from, max(from, to)) {
				e.Trees.Charge(distanceWork)
				distance, ok := q.area.Contains(geo.Decode(decodeScore(it.Key)))
				if !ok {
					continue
				}
				if found++; !yield(sortItem{value: it.Key, weight: distance}) || q.any && found == q.count {
					return
				}
			}
		}
	}
}

// visitResults visits the matches in the requested order, until visit returns false. It returns an error
// reply, or "".
func (q *geoQuery) visitResults(c *tree.Collection, e *Env, visit func(*sortItem) bool) string {
	if q.order == 0 || q.stores && q.count == 0 { // a stored result has its own order
		for match := range q.matches(c, e) {
			if !visit(&match) {
				break
			}
		}
		return ""
	}
	compare := func(a, b *sortItem) int { return q.order * cmp.Compare(a.weight, b.weight) }
	return visitSorted(q.matches(c, e), compare, cmp.Or(q.count, math.MaxInt64), e, visit)
}

// describe returns the element of the reply for a match.
func (q *geoQuery) describe(match *sortItem, e *Env) Reply {
	member, score := Reply{Kind: Bulk, Bytes: match.value[scoreSize:]}, decodeScore(match.value)
	if !q.withDist && !q.withHash && !q.withCoord {
		return member
	}
	e.Trees.Charge(formatWork)
	reply := AggregateReply(Array, member)
	if q.withDist {
		reply.Add(distanceReply(match.weight / q.unit))
	}
	if q.withHash {
		reply.Add(IntReply(int64(score)))
	}
	if q.withCoord {
		reply.Add(coordinatesReply(geo.Decode(score)))
	}
	return reply
}

// store replaces the destination with a sorted set of the matches.
func (q *geoQuery) store(c *tree.Collection, destination *Record, e *Env) Reply {
	result := e.newCollection()
	text := q.visitResults(c, e, func(match *sortItem) bool {
		key := match.value
		if q.storesDistance {
			key = scoredKey(match.weight/q.unit, key[scoreSize:])
		}
		insertItem(result, byScore, tree.Item{Key: key})
		return true
	})
	if text != "" {
		return ErrorReply(text)
	}
	mirror(result, byScore, 0, result.Len(byScore), e, insertItem)
	event := "georadiusstore"
	if q.form == byOptions {
		event = "geosearchstore"
	}
	destination.replace(kv.TypeSortedSet, result, event)
	return IntReply(int64(result.Len(byScore)))
}
