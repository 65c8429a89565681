package command

// LCS finds the longest common subsequence of two values.
var _ = register(Command{Name: "lcs", Differs: "the working table is limited to `--max-value` bytes; 4 MiB allows two values of about 1,000 bytes each.", Needs: Value, Parse: lcsArgs, RunAll: lcs})

// LCS options, stored in Args.M. Args.N is MINMATCHLEN.
const (
	lcsLength = 1 << iota
	lcsIndexes
	lcsMatchLength
)

// lcsArgs defers its errors to execution, because Redis looks up the keys first.
func lcsArgs(_ *Command, argv [][]byte, a *Args) string {
	for i := 3; i < len(argv) && a.DeferredError == ""; i++ {
		switch {
		case EqualFold(argv[i], "idx"):
			a.M |= lcsIndexes
		case EqualFold(argv[i], "len"):
			a.M |= lcsLength
		case EqualFold(argv[i], "withmatchlen"):
			a.M |= lcsMatchLength
		case EqualFold(argv[i], "minmatchlen") && i+1 < len(argv):
			i++
			a.DeferredError = parseNumbers(a, argv[i])
		default:
			a.DeferredError = ErrSyntax
		}
	}
	if a.DeferredError == "" && a.M&lcsLength != 0 && a.M&lcsIndexes != 0 {
		a.DeferredError = "ERR If you want both the length and indexes, please just use IDX."
	}
	return ""
}

func lcs(rs []*Record, as []Args, e *Env) Reply {
	one, other, a := rs[0].replyInt(0), rs[1].replyInt(0), &as[0]
	reply := ErrorReply("ERR The specified keys must contain string values")
	if rs[0].isString() && rs[1].isString() {
		reply = lcsOf(rs[0].readWhole(e), rs[1].readWhole(e), a, e)
	}
	reply.Hits, reply.Misses = one.Hits+other.Hits, one.Misses+other.Misses
	return reply
}

func lcsOf(x, y []byte, a *Args, e *Env) Reply {
	if a.DeferredError != "" {
		return ErrorReply(a.DeferredError)
	}
	if int64(len(x)+1)*int64(len(y)+1)*4 > e.MaxValue {
		return ErrorReply("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len" + maxValueAdvice)
	}
	e.Cost += int64(len(x)) * int64(len(y)) / 32
	t := newLCSTable(x, y)
	length := int64(t.at(len(x), len(y)))
	if a.M&lcsLength != 0 {
		return IntReply(length)
	}
	common, matches := t.backtrack(int(length))
	if a.M&lcsIndexes == 0 {
		return Reply{Kind: Bulk, Bytes: common}
	}
	var list []Reply
	for _, m := range matches {
		if m.length < a.N {
			continue
		}
		items := []Reply{AggregateReply(Array, IntReply(m.x), IntReply(m.x+m.length-1)), AggregateReply(Array, IntReply(m.y), IntReply(m.y+m.length-1))}
		if a.M&lcsMatchLength != 0 {
			items = append(items, IntReply(m.length))
		}
		list = append(list, AggregateReply(Array, items...))
	}
	return AggregateReply(Map, BulkReply("matches"), AggregateReply(Array, list...), BulkReply("len"), IntReply(length))
}

// lcsTable is the dynamic programming table: the LCS length of x[:i] and y[:j] for all i and j.
type lcsTable struct {
	x, y  []byte
	table []uint32
}

func (t *lcsTable) at(i, j int) uint32 { return t.table[i*(len(t.y)+1)+j] }

func newLCSTable(x, y []byte) *lcsTable {
	t := &lcsTable{x, y, make([]uint32, (len(x)+1)*(len(y)+1))}
	for i := 1; i <= len(x); i++ {
		for j := 1; j <= len(y); j++ {
			n := max(t.at(i-1, j), t.at(i, j-1))
			if x[i-1] == y[j-1] {
				n = t.at(i-1, j-1) + 1
			}
			t.table[i*(len(y)+1)+j] = n
		}
	}
	return t
}

// lcsMatch is a contiguous run of bytes common to both values.
type lcsMatch struct{ x, y, length int64 }

// backtrack walks the table backwards and returns the subsequence and its runs, last run first.
func (t *lcsTable) backtrack(length int) (common []byte, matches []lcsMatch) {
	common = make([]byte, length)
	joined := false // whether the next matching byte extends the last run
	for i, j := len(t.x), len(t.y); i > 0 && j > 0; {
		if t.x[i-1] != t.y[j-1] {
			if t.at(i-1, j) > t.at(i, j-1) {
				i--
			} else {
				j--
			}
			joined = false
			continue
		}
		i, j, length = i-1, j-1, length-1
		common[length] = t.x[i]
		if !joined {
			matches = append(matches, lcsMatch{x: int64(i) + 1, y: int64(j) + 1})
		}
		joined = true
		m := &matches[len(matches)-1]
		m.x, m.y, m.length = m.x-1, m.y-1, m.length+1
	}
	return common, matches
}
