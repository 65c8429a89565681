package command

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands that read a range of a sorted set.
var (
	_ = RegisterOnKey(Command{Name: "zrange", MinArgsForValue: 2}, zrange(rangeQuery{flexible: true}))
	_ = RegisterOnKey(Command{Name: "zrevrange", MinArgsForValue: 2}, zrange(rangeQuery{reverse: true}))
	_ = RegisterOnKey(Command{Name: "zrangebyscore", MinArgsForValue: 2}, zrange(rangeQuery{kind: scoreSpan}))
	_ = RegisterOnKey(Command{Name: "zrevrangebyscore", MinArgsForValue: 2}, zrange(rangeQuery{kind: scoreSpan, reverse: true}))
	_ = RegisterOnKey(Command{Name: "zrangebylex", MinArgsForValue: 2}, zrange(rangeQuery{kind: lexSpan}))
	_ = RegisterOnKey(Command{Name: "zrevrangebylex", MinArgsForValue: 2}, zrange(rangeQuery{kind: lexSpan, reverse: true}))
	_ = RegisterOnKey(Command{Name: "zcount"}, zcount(scoreSpan))
	_ = RegisterOnKey(Command{Name: "zlexcount"}, zcount(lexSpan))
	_ = RegisterOnKeys(Command{Name: "zrangestore"}, zrangestore)
)

// rangeQuery holds the arguments of ZRANGE and its variants.
type rangeQuery struct {
	flexible, stores bool // REV, BYSCORE and BYLEX are accepted; WITHSCORES is not

	kind                spanKind
	reverse, withScores bool
	offset, limit       int64 // a negative limit means none
	span                span
}

// parse parses the two ends and the options. It returns an error reply, or "".
func (q *rangeQuery) parse(args [][]byte) (text string) {
	if text := q.parseOptions(args[2:]); text != "" {
		return text
	}
	switch {
	case q.kind == rankSpan && q.limit != -1:
		return "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
	case q.kind == lexSpan && q.withScores:
		return "ERR syntax error, WITHSCORES not supported in combination with BYLEX"
	case q.kind != rankSpan && q.reverse:
		q.span, text = parseSpan(q.kind, args[1], args[0])
	default:
		q.span, text = parseSpan(q.kind, args[0], args[1])
	}
	return text
}

func (q *rangeQuery) parseOptions(args [][]byte) string {
	for q.limit = -1; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case !q.stores && EqualFold(word, "withscores"):
			q.withScores = true
		case len(args) > 2 && EqualFold(word, "limit"):
			var isOffset, isLimit bool
			q.offset, isOffset = ParseInt(args[1])
			if q.limit, isLimit = ParseInt(args[2]); !isOffset || !isLimit {
				return ErrNotInteger
			}
			args = args[2:]
		case q.flexible && !q.reverse && EqualFold(word, "rev"):
			q.reverse = true
		case q.flexible && q.kind == rankSpan && EqualFold(word, "byscore"):
			q.kind = scoreSpan
		case q.flexible && q.kind == rankSpan && EqualFold(word, "bylex"):
			q.kind = lexSpan
		default:
			return ErrSyntax
		}
	}
	return ""
}

// ranks returns the ranks [from, to) that the query selects in byScore.
func (q *rangeQuery) ranks(c *tree.Collection) (from, to int) {
	from, to = q.span.ranks(c)
	if n := c.Len(byScore); q.kind == rankSpan && q.reverse {
		return n - to, n - from
	} else if q.kind == rankSpan {
		return from, to
	}
	count := int64(to-from) - q.offset
	if q.offset < 0 || count <= 0 {
		return 0, 0
	}
	if q.limit >= 0 {
		count = min(count, q.limit)
	}
	if q.reverse {
		return to - int(q.offset+count), to - int(q.offset)
	}
	return from + int(q.offset), from + int(q.offset+count)
}

func zrange(preset rangeQuery) keyHandler {
	return func(r *Record, args [][]byte, e *Env) Reply {
		q := preset
		if text := q.parse(args); text != "" {
			return ErrorReply(text)
		}
		c := r.open(kv.TypeSortedSet, e)
		if c == nil {
			return r.LookedUp(wrongType)
		}
		span := Range{Kind: newMemberList(q.withScores).Kind, Tree: byScore, Backward: q.reverse, Add: addScoredItem}
		span.From, span.To = q.ranks(c)
		return r.replyRange(c, span, e)
	}
}

// addScoredItem is addScored for an item of byScore.
func addScoredItem(reply *Reply, it tree.Item) { reply.addScored(it.Key[scoreSize:], it.Key) }

func zcount(kind spanKind) keyHandler {
	return func(r *Record, args [][]byte, e *Env) Reply {
		s, text := parseSpan(kind, args[0], args[1])
		if text != "" {
			return ErrorReply(text)
		}
		return r.readSortedSet(e, func(c *tree.Collection) Reply {
			from, to := s.ranks(c)
			return IntReply(int64(to - from))
		})
	}
}

func zrangestore(rs []*Record, args [][]byte, e *Env) Reply {
	q := rangeQuery{flexible: true, stores: true}
	if text := q.parse(args[2:]); text != "" {
		return ErrorReply(text)
	}
	source := rs[1].open(kv.TypeSortedSet, e)
	if source == nil {
		return rs[1].LookedUp(wrongType)
	}
	from, to := q.ranks(source)
	reply := rs[1].LookedUp(IntReply(int64(to - from)))
	result := e.newCollection()
	for it := range source.Items(byScore, from, to) {
		result.Insert(byScore, result.Len(byScore), it)
	}
	mirror(result, byScore, 0, result.Len(byScore), e, insertItem)
	rs[0].replace(kv.TypeSortedSet, result, "zrangestore")
	return reply
}
