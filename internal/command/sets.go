package command

import (
	"cmp"
	"iter"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Set commands. Tree 0 of a set has an item for each member, whose key is hashedKey(member) and whose value
// is empty. Tree 1 is empty. This is a disk format.
var (
	_ = RegisterOnKey(Command{Name: "sadd"}, limited(sadd))
	_ = RegisterOnKey(Command{Name: "srem"}, removing(kv.TypeSet, "srem"))
	_ = RegisterOnKey(Command{Name: "spop", MinArgsForValue: 2}, spop)
	_ = RegisterOnKeys(Command{Name: "smove"}, smove)
	_ = RegisterOnKey(Command{Name: "scard"}, reading(kv.TypeSet, countMembers))
	_ = RegisterOnKey(Command{Name: "sismember"}, reading(kv.TypeSet, isMember))
	_ = RegisterOnKey(Command{Name: "smismember"}, reading(kv.TypeSet, smisMember))
	_ = RegisterOnKey(Command{Name: "smembers", MinArgsForValue: 2}, smembers)
	_ = RegisterOnKey(Command{Name: "srandmember", MinArgsForValue: 2}, srandMember)
	_ = RegisterOnKey(Command{Name: "sscan", MinArgsForValue: 2}, sscan)
)

// insertMember adds a member to a set, unless the set has it.
func insertMember(c *tree.Collection, member []byte) {
	key := hashedKey(member)
	if rank, _, found := c.Find(0, key); !found {
		c.Insert(0, rank, tree.Item{Key: key})
	}
}

func sadd(r *Record, args [][]byte, e *Env) Reply {
	c := r.open(kv.TypeSet, e)
	if c == nil {
		return wrongType
	}
	before := c.Len(0)
	for i := range inTreeOrder(args, 1, e) {
		insertMember(c, args[i])
	}
	r.save(c, "sadd")
	return IntReply(int64(c.Len(0) - before))
}

func smove(rs []*Record, args [][]byte, e *Env) Reply {
	if !rs[0].Live {
		return IntReply(0)
	}
	from := rs[0].open(kv.TypeSet, e)
	if from == nil || rs[1].Live && rs[1].Type != kv.TypeSet {
		return wrongType
	}
	rank, _, found := from.Find(0, hashedKey(args[2]))
	if found && rs[0] != rs[1] {
		from.Remove(0, rank, 1)
		rs[0].save(from, "srem")
		to := rs[1].open(kv.TypeSet, e)
		insertMember(to, args[2])
		rs[1].save(to, "sadd")
	}
	return IntReply(BoolToInt(found))
}

func spop(r *Record, args [][]byte, e *Env) Reply {
	count, ok := int64(1), true
	if len(args) > 1 {
		return ErrorReply(ErrSyntax)
	}
	if len(args) == 1 {
		if count, ok = ParseInt(args[0]); !ok || count < 0 {
			return ErrorReply("ERR value is out of range, must be positive")
		}
	}
	c := r.open(kv.TypeSet, e)
	if c == nil {
		return wrongType
	}
	n, seed := c.Len(0), e.Seed
	reply := e.replyItems(Members, randomItems(c, count, e), addMember)
	switch {
	case reply.Kind == Error:
		return reply
	case count < int64(n):
		e.Seed = seed // draws the same ranks again
		pickRanks(0, n, int(count), e, func(rank int) bool {
			c.Remove(0, rank-(n-c.Len(0)), 1)
			return true
		})
	case n > 0:
		c.Remove(0, 0, n)
		reply = r.LookedUp(sortIntegers(reply)) // Redis counts a hit only in this case
	}
	r.save(c, "spop")
	switch {
	case len(args) == 1:
		return reply
	case reply.N == 0:
		return Reply{Kind: Nil}
	}
	member, _ := NextReply(reply.Bytes)
	return member
}

func smembers(r *Record, _ [][]byte, e *Env) Reply {
	c := r.open(kv.TypeSet, e)
	switch {
	case c == nil:
		return r.LookedUp(wrongType)
	case isIntset(c):
		return r.LookedUp(e.replyItems(Members, sortedIntegers(c), addMember))
	}
	return r.replyRange(c, Range{Kind: Members, To: c.Len(0), Add: addMember}, e)
}

func smisMember(c *tree.Collection, args [][]byte, _ *Env) Reply {
	reply := Reply{Kind: Array}
	for _, member := range args {
		reply.Add(IntReply(BoolToInt(hasMember(c, hashedKey(member)))))
	}
	return reply
}

func srandMember(r *Record, args [][]byte, e *Env) Reply {
	switch {
	case len(args) == 0:
		return reading(kv.TypeSet, randomMember)(r, args, e)
	case len(args) > 1:
		return ErrorReply(ErrSyntax)
	}
	count, _, text := parseRandomArgs(args, "")
	if text != "" {
		return ErrorReply(text)
	}
	c := r.open(kv.TypeSet, e)
	if c == nil {
		return r.LookedUp(wrongType)
	}
	if repeatsTooOften(c, count) {
		return r.LookedUp(ErrorReply(ErrReplyTooLarge))
	}
	reply := e.replyItems(Array, randomItems(c, count, e), addMember)
	if count >= int64(c.Len(0)) {
		reply = sortIntegers(reply)
	}
	return r.LookedUp(reply)
}

func sscan(r *Record, args [][]byte, e *Env) Reply {
	return scanMembers(r, kv.TypeSet, args, e, compactMembers, addMember)
}

// compactMembers returns the items of a set that Redis would keep as an intset, in ascending order, or as a
// listpack. It returns nil for any other set.
func compactMembers(c *tree.Collection) iter.Seq[tree.Item] {
	switch {
	case isIntset(c):
		return sortedIntegers(c)
	case fitsListpack(c):
		return c.Items(0, 0, c.Len(0))
	}
	return nil
}

// isIntset reports whether a set is small and has only integers.
func isIntset(c *tree.Collection) bool {
	return c.Len(0) <= maxIntsetEntries && allItems(c, func(item tree.Item) bool {
		_, ok := ParseInt(memberOf(item.Key))
		return ok
	})
}

// sortedIntegers returns the items of an intset in ascending order.
func sortedIntegers(c *tree.Collection) iter.Seq[tree.Item] {
	return slices.Values(slices.SortedFunc(c.Items(0, 0, c.Len(0)), func(a, b tree.Item) int {
		return compareIntegers(memberOf(a.Key), memberOf(b.Key))
	}))
}

// sortIntegers sorts a reply of members if they would form an intset, which Redis returns in ascending order.
func sortIntegers(reply Reply) Reply {
	if reply.N == 0 || reply.N > maxIntsetEntries {
		return reply
	}
	var members [][]byte
	for rest := reply.Bytes; len(rest) > 0; {
		var member Reply
		member, rest = NextReply(rest)
		if _, ok := ParseInt(member.Bytes); !ok {
			return reply
		}
		members = append(members, member.Bytes)
	}
	slices.SortFunc(members, compareIntegers)
	sorted := Reply{Kind: reply.Kind}
	for _, member := range members {
		sorted.addBulk(member)
	}
	return sorted
}

// compareIntegers compares two texts that ParseInt accepts, by their values.
func compareIntegers(a, b []byte) int {
	x, _ := ParseInt(a)
	y, _ := ParseInt(b)
	return cmp.Compare(x, y)
}
