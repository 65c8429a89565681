package command

import (
	"encoding/binary"
	"iter"
	"math"
	"strconv"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// ErrPatternTooSlow is the error for a glob pattern on which Match gives up.
const ErrPatternTooSlow = "ERR the pattern takes too long to match"

// maxScanBytes is the size at which a reply of HSCAN, SSCAN or ZSCAN ends, whatever COUNT asks for.
const maxScanBytes = 4 << 20

// ParseCursor parses the cursor of SCAN and its variants like C's strtoul, but rejects leading spaces. An
// empty cursor is 0.
func ParseCursor(b []byte) (uint64, bool) {
	b = spec.CString(b)
	if len(b) == 0 {
		return 0, true
	}
	negative := b[0] == '-'
	if negative || b[0] == '+' {
		b = b[1:]
	}
	u, ok := spec.ParseDigits(b)
	if negative {
		u = -u
	}
	return u, ok && len(b) > 0
}

// memberScan is one call of HSCAN, SSCAN or ZSCAN.
type memberScan struct {
	count    int64
	pattern  []byte
	add      func(*Reply, tree.Item)
	hash     *hash // set for HSCAN
	scored   bool  // set for ZSCAN
	found    Reply
	timedOut bool // the pattern was too slow
}

// scanMembers implements HSCAN, SSCAN and ZSCAN. If Redis would return the collection in one call, whole
// returns its items in the order of the reply, and otherwise nil. add appends one item to the reply.
func scanMembers(r *Record, t kv.Type, args [][]byte, e *Env, whole func(*tree.Collection) iter.Seq[tree.Item], add func(*Reply, tree.Item)) Reply {
	cursor, ok := ParseCursor(args[0])
	if !ok {
		return ErrorReply("ERR invalid cursor")
	}
	c := r.open(t, e)
	if c == nil {
		return r.LookedUp(wrongType)
	}
	s := memberScan{count: 10, pattern: []byte("*"), add: add, scored: t == kv.TypeSortedSet, found: Reply{Kind: Array}}
	if t == kv.TypeHash {
		s.hash = &hash{r: r, c: c, e: e, now: r.fieldClock(e), indexed: r.fieldTimes.First != 0}
	}
	if text := s.parseOptions(args[1:]); text != "" && r.Live { // Redis ignores the options of a missing key
		return r.LookedUp(ErrorReply(text))
	}
	next := uint32(0)
	if items := whole(c); items != nil {
		for item := range items {
			s.visit(item, e)
		}
	} else if cursor <= math.MaxUint32 {
		next = s.walk(c, uint32(cursor), e)
	}
	if s.timedOut {
		return r.LookedUp(ErrorReply(ErrPatternTooSlow))
	}
	return r.LookedUp(AggregateReply(Array, BulkReply(strconv.FormatUint(uint64(next), 10)), s.found))
}

// parseOptions parses COUNT, MATCH, NOVALUES and NOSCORES. It returns an error reply, or "".
func (s *memberScan) parseOptions(args [][]byte) string {
	for len(args) > 0 {
		switch {
		case EqualFold(args[0], "novalues"):
			if s.hash == nil {
				return "ERR NOVALUES option can only be used in HSCAN"
			}
			s.add, args = addMember, args[1:]
			continue
		case EqualFold(args[0], "noscores") && s.scored:
			s.add, args = addMember, args[1:]
			continue
		case len(args) > 1 && EqualFold(args[0], "count"):
			var ok bool
			if s.count, ok = ParseInt(args[1]); !ok {
				return ErrNotInteger
			}
			if s.count < 1 {
				return ErrSyntax
			}
		case len(args) > 1 && EqualFold(args[0], "match"):
			s.pattern = args[1]
		default:
			return ErrSyntax
		}
		args = args[2:]
	}
	return ""
}

// walk visits about count items from the cursor on, and returns the next cursor, or 0 at the end. It never
// stops between two members with the same hash.
func (s *memberScan) walk(c *tree.Collection, cursor uint32, e *Env) uint32 {
	from, _, _ := c.Find(0, binary.BigEndian.AppendUint32(nil, cursor))
	end := from + int(min(s.count, int64(c.Len(0)-from)))
	// A short range at a time, so that missing pages do not make the run ask for all later ones.
	for to := min(end+1, c.Len(0)); from < to; from, to = to, min(to+1, c.Len(0)) {
		rank := from
		for item := range c.Items(0, from, to) {
			hash := binary.BigEndian.Uint32(item.Key)
			if s.timedOut || hash != cursor && (rank >= end || len(s.found.Bytes) >= maxScanBytes) {
				return hash
			}
			s.visit(item, e)
			cursor, rank = hash, rank+1
		}
		if rank < to { // a page is missing
			break
		}
	}
	return 0
}

// visit adds an item to the reply if its member matches the pattern.
func (s *memberScan) visit(item tree.Item, e *Env) {
	if s.hash != nil && s.hash.expires() && s.hash.hides(new(decodeField(item.Value))) {
		return
	}
	matches, member := true, memberOf(item.Key)
	if string(s.pattern) != "*" && !s.timedOut {
		var ok bool
		matches, ok = spec.Match(s.pattern, member)
		s.timedOut = !ok
		e.Trees.Charge(min(len(s.pattern)*len(member), spec.MaxGlobSteps) / 64)
	}
	if matches {
		s.add(&s.found, item)
	}
}
