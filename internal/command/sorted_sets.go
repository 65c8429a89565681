package command

import (
	"iter"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands on single members of a sorted set. See sorted_set_format.go for its items.
var (
	_ = RegisterOnKey(Command{Name: "zadd", Differs: "a score of -0 is stored as 0."}, zaddOptions{}.run)
	_ = RegisterOnKey(Command{Name: "zincrby"}, zaddOptions{incr: true}.run)
	_ = RegisterOnKey(Command{Name: "zcard"}, reading(kv.TypeSortedSet, countMembers))
	_ = RegisterOnKey(Command{Name: "zscore"}, reading(kv.TypeSortedSet, zscore))
	_ = RegisterOnKey(Command{Name: "zmscore"}, reading(kv.TypeSortedSet, zmscore))
	_ = RegisterOnKey(Command{Name: "zrank"}, zrank("zrank", false))
	_ = RegisterOnKey(Command{Name: "zrevrank"}, zrank("zrevrank", true))
	_ = RegisterOnKey(Command{Name: "zrandmember", MinArgsForValue: 2}, zrandmember)
	_ = RegisterOnKey(Command{Name: "zscan", Differs: "also supports the option NOSCORES of Valkey 8.", MinArgsForValue: 2}, zscan)
)

// addMemberAndScore appends an item of byMember as two bulk strings.
func addMemberAndScore(reply *Reply, it tree.Item) {
	var buf [32]byte
	reply.addBulk(memberOf(it.Key))
	reply.addBulk(appendScore(buf[:0], decodeScore(it.Value)))
}

type zaddOptions struct{ nx, xx, gt, lt, ch, incr bool }

// parse parses the options of ZADD, and checks the pairs of score and member that follow them. text is an
// error reply, or "".
func (o *zaddOptions) parse(args [][]byte, e *Env) (pairs [][]byte, text string) {
	for len(args) > 0 && o.parseOption(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return nil, ErrSyntax
	case o.nx && o.xx:
		return nil, "ERR XX and NX options at the same time are not compatible"
	case o.nx && (o.gt || o.lt) || o.gt && o.lt:
		return nil, "ERR GT, LT, and/or NX options at the same time are not compatible"
	case o.incr && len(args) > 2:
		return nil, "ERR INCR option supports a single increment-element pair"
	}
	for i := 0; i < len(args); i += 2 {
		if _, ok := ParseScore(args[i]); !ok {
			return nil, ErrNotFloat
		}
		if int64(len(args[i+1])) > e.MaxValue {
			return nil, ErrTooLong
		}
		e.Trees.Charge(2)
	}
	return args, ""
}

func (o *zaddOptions) parseOption(word []byte) bool {
	switch {
	case EqualFold(word, "nx"):
		o.nx = true
	case EqualFold(word, "xx"):
		o.xx = true
	case EqualFold(word, "gt"):
		o.gt = true
	case EqualFold(word, "lt"):
		o.lt = true
	case EqualFold(word, "ch"):
		o.ch = true
	case EqualFold(word, "incr"):
		o.incr = true
	default:
		return false
	}
	return true
}

// setScore updates byMember, and notes the changes to byScore. It returns the member's new score; ok is false
// if an option prevents the change, or if the score is NaN.
func (o *zaddOptions) setScore(c *tree.Collection, member []byte, score float64, changes *scoreChanges) (_ float64, ok bool) {
	key := hashedKey(member)
	rank, stored, found := c.Find(byMember, key)
	if found && o.nx || !found && o.xx {
		return 0, false
	}
	put := c.Insert
	if found {
		old := decodeScore(stored)
		if o.incr {
			score += old
		}
		if math.IsNaN(score) || o.lt && score >= old || o.gt && score <= old {
			return score, false
		}
		if score == old {
			return score, true
		}
		put, changes.removed = c.Replace, append(changes.removed, tree.Item{Key: scoredKey(old, member)})
	}
	scored := scoredKey(score, member)
	put(byMember, rank, tree.Item{Key: key, Value: scored[:scoreSize]})
	changes.added = append(changes.added, tree.Item{Key: scored})
	return score, true
}

// run is the handler of ZADD and ZINCRBY. o has the options that the command implies.
func (o zaddOptions) run(r *Record, args [][]byte, e *Env) Reply {
	pairs, text := o.parse(args, e)
	if text != "" {
		return ErrorReply(text)
	}
	c := r.open(kv.TypeSortedSet, e)
	if c == nil {
		return wrongType
	}
	var changes scoreChanges
	var score float64
	var ok bool
	for i := range inTreeOrder(pairs[1:], 2, e) {
		score, _ = ParseScore(pairs[i])
		score, ok = o.setScore(c, pairs[i+1], score, &changes)
	}
	changes.apply(c, e)
	if !o.incr {
		r.save(c, "zadd")
		if o.ch {
			return IntReply(int64(len(changes.added)))
		}
		return IntReply(int64(len(changes.added) - len(changes.removed)))
	}
	switch r.save(c, "zincr"); {
	case math.IsNaN(score):
		return ErrorReply("ERR resulting score is not a number (NaN)")
	case !ok:
		return Reply{Kind: Nil}
	}
	return ScoreReply(score)
}

// readSortedSet returns the reply of a command that reads the sorted set, and counts the lookup.
func (r *Record) readSortedSet(e *Env, read func(*tree.Collection) Reply) Reply {
	c := r.open(kv.TypeSortedSet, e)
	if c == nil {
		return r.LookedUp(wrongType)
	}
	return r.LookedUp(read(c))
}

func zscore(c *tree.Collection, args [][]byte, _ *Env) Reply {
	if _, score, found := c.Find(byMember, hashedKey(args[0])); found {
		return ScoreReply(decodeScore(score))
	}
	return Reply{Kind: Nil}
}

func zmscore(c *tree.Collection, members [][]byte, e *Env) Reply {
	reply := Reply{Kind: Array}
	for i := range members {
		reply.Add(zscore(c, members[i:], e))
	}
	return reply
}

func zrank(name string, reverse bool) keyHandler {
	return func(r *Record, args [][]byte, e *Env) Reply {
		withScore := len(args) > 1
		if len(args) > 2 {
			return ErrorReply(ArityError(name))
		} else if withScore && !EqualFold(args[1], "withscore") {
			return ErrorReply(ErrSyntax)
		}
		return r.readSortedSet(e, func(c *tree.Collection) Reply {
			_, stored, found := c.Find(byMember, hashedKey(args[0]))
			if !found && withScore {
				return Reply{Kind: NilArray}
			} else if !found {
				return Reply{Kind: Nil}
			}
			score := decodeScore(stored)
			rank, _, _ := c.Find(byScore, scoredKey(score, args[0]))
			if reverse {
				rank = c.Len(byScore) - 1 - rank
			}
			if withScore {
				return AggregateReply(Array, IntReply(int64(rank)), ScoreReply(score))
			}
			return IntReply(int64(rank))
		})
	}
}

// newMemberList returns an empty reply for addScored.
func newMemberList(withScores bool) Reply {
	if withScores {
		return Reply{Kind: Pairs}
	}
	return Reply{Kind: Array}
}

// addScored appends a member to an Array, or a member and its encoded score to Pairs.
func (r *Reply) addScored(member, score []byte) {
	if r.addBulk(member); r.Kind == Pairs {
		r.addScore(decodeScore(score))
	}
}

func zrandmember(r *Record, args [][]byte, e *Env) Reply {
	if len(args) == 0 {
		return r.readSortedSet(e, func(c *tree.Collection) Reply {
			for it := range randomItems(c, 1, e) {
				return BulkReply(string(memberOf(it.Key)))
			}
			return Reply{Kind: Nil}
		})
	}
	count, withScores, text := parseRandomArgs(args, "withscores")
	if text != "" {
		return ErrorReply(text)
	}
	return r.readSortedSet(e, func(c *tree.Collection) Reply {
		if repeatsTooOften(c, count) {
			return ErrorReply(ErrReplyTooLarge)
		}
		return e.replyItems(newMemberList(withScores).Kind, randomItems(c, count, e), func(reply *Reply, it tree.Item) {
			reply.addScored(memberOf(it.Key), it.Value)
		})
	})
}

func zscan(r *Record, args [][]byte, e *Env) Reply {
	return scanMembers(r, kv.TypeSortedSet, args, e, smallSortedSet, addMemberAndScore)
}

// smallSortedSet returns the items of byMember in the order of their scores, if Redis would keep the set in a
// listpack, and otherwise nil.
func smallSortedSet(c *tree.Collection) iter.Seq[tree.Item] {
	if !fitsListpack(c) {
		return nil
	}
	var items []tree.Item
	for it := range c.Items(byScore, 0, c.Len(byScore)) {
		items = append(items, counterpart(byScore, it))
	}
	return slices.Values(items)
}
