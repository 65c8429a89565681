package command

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

// listStore runs commands on records in memory. Its lists are paged from 64 bytes on, and never checkpointed.
type listStore struct {
	records map[string]*Record
	env     Env
	events  []string
}

func newListStore() *listStore {
	cfg, last := tree.DefaultConfig(), tree.ID(0)
	cfg.PageBytes, cfg.MaxRecordBytes, cfg.MaxDirtyNodes, cfg.Work = 64, 1<<30, 1<<30, 1<<30
	cache := tree.NewCache(cfg, func() tree.ID { last++; return last })
	return &listStore{records: map[string]*Record{}, env: Env{MaxValue: 10, Trees: &tree.Reader{Cache: cache}}}
}

func (s *listStore) do(line string) string {
	argv := bytes.Fields([]byte(line))
	c := Table[slices.IndexFunc(Table, func(c *Command) bool { return c.Name == string(argv[0]) })]
	var a Args
	if text := c.ParseArgs(argv, &a, 1); text != "" {
		return text
	}
	var keys []string
	var rs []*Record
	var as []Args
	for i := range c.KeyIndexes(argv) {
		key := string(argv[i])
		if s.records[key] == nil {
			s.records[key] = &Record{}
		}
		if a.Flags |= Notify; c.NamesKey {
			a.Value = argv[i]
		}
		keys, rs, as = append(keys, key), append(rs, s.records[key]), append(as, a)
	}
	s.env.Trees.Begin()
	reply := c.Do(rs, as, &s.env, func(key int, ch Change) {
		for _, e := range ch.Events(nil) {
			s.events = append(s.events, e.Name+":"+keys[key])
		}
	})
	if reply.Kind == NilArray {
		return "nil[]"
	}
	return formatReply(reply)
}

// Each case starts with the list k = a b c b, and the string s.
func TestListCommands(t *testing.T) {
	const notPositive = "ERR value is out of range, must be positive"
	for _, c := range []struct{ lines, replies, events string }{
		{"lpush k x y|rpushx k z|lrange k 0 -1|lpushx n x|rpush n x", "6|7|[y x a b c b z]|0|1", "lpush:k rpush:k new:n rpush:n"},
		{"lpush k x elevenbytes|lset k 0 elevenbytes|linsert k after a elevenbytes|llen k", strings.Repeat(ErrTooLong+"|", 3) + "4", ""},
		{"lpop k|rpop k 2|lpop k 0|lpop k 9|lpop k|lpop k 1", "a|[b c]|[]|[b]|nil|nil[]", "lpop:k rpop:k lpop:k del:k"},
		{"lpop s -1|lpop s x|lpop s 1 2|lpop s 0", notPositive + "|" + notPositive + "|" + ArityError("lpop") + "|" + ErrWrongType, ""},
		{"lindex k -1|lindex k 4|lindex k -5|lindex k x|lindex n x", "b|nil|nil|" + ErrNotInteger + "|nil", "keymiss:n"},
		{"lset k -2 x|lset k 4 x|lset n x x|lrange k -3 2|lrange k 3 1", "OK|ERR index out of range|ERR no such key|[b x]|[]", "lset:k"},
		{"linsert k after b x|linsert k before a y|linsert k after z x|linsert n after a x|lrange k 0 9", "5|6|-1|0|[y a b x c b]", "linsert:k linsert:k"},
		{"ltrim k 0 -1|ltrim k 1 -2|lrange k 0 -1|ltrim k 1 0|ltrim k 0 0", "OK|OK|[b c]|OK|OK", "ltrim:k ltrim:k ltrim:k del:k"},
		{"lrem k -1 b|lrem k 0 z|lrange k 0 -1|lrem k -9223372036854775808 b", "1|0|[a b c]|1", "lrem:k lrem:k"},
		{"lpos k b|lpos k b rank -1|lpos k b count 0|lpos k b rank 2 count 5|lpos k b maxlen 1|lpos n b count 1", "1|3|[1 3]|[3]|nil|[]", "keymiss:n"},
		{"lmove k n right left|rpoplpush n k|lmove k k left right|lrange k 0 -1", "b|b|b|[a b c b]", "new:n lpush:n rpop:k lpush:k rpop:n del:n rpush:k lpop:k"},
		{"lmove k s left left|lmove n s left left|lmove n s up left|llen k", ErrWrongType + "|nil|" + ErrSyntax + "|4", ""},
		{"lmpop 2 n k right count 3|lmpop 2 k k left|lmpop 1 k left|lmpop 2 n s left", "[k [b c b]]|[k [a]]|nil[]|" + ErrWrongType, "rpop:k lpop:k del:k"},
		{"lmpop 1 k left count 0|lmpop 1 k left count 1 count 1|lmpop 1 k up", "ERR count should be greater than 0|" + ErrSyntax + "|" + ErrSyntax, ""},
		{"blpop n k s 0|brpop k 1.5|blmpop 0 1 k left|blpop n 0|blmove n k left left 0", "[k a]|[k b]|[k [b]]|nil[]|nil", "lpop:k rpop:k lpop:k"},
	} {
		s := newListStore()
		s.do("rpush k a b c b")
		s.do("set s v")
		s.events = nil
		var replies []string
		for line := range strings.SplitSeq(c.lines, "|") {
			replies = append(replies, s.do(line))
		}
		if got, events := strings.Join(replies, "|"), strings.Join(s.events, " "); got != c.replies || events != c.events {
			t.Errorf("%s\n got %s, events %q\nwant %s, events %q", c.lines, got, events, c.replies, c.events)
		}
	}
}

// LREM works in batches, from either end.
func TestRemovalFromLongList(t *testing.T) {
	for _, count := range []int{0, 1, 2500, -2500, -4000} {
		s := newListStore()
		var list []string
		for i := range 2*maxRemovalRuns + 100 {
			list = append(append(list, fmt.Sprint(i)), slices.Repeat([]string{"x"}, 1+i%2)...)
		}
		s.do("rpush k " + strings.Join(list, " "))
		if count < 0 {
			slices.Reverse(list)
		}
		removed := 0
		list = slices.DeleteFunc(list, func(e string) bool {
			goes := e == "x" && (count == 0 || removed < max(count, -count))
			removed += int(BoolToInt(goes))
			return goes
		})
		if count < 0 {
			slices.Reverse(list)
		}
		if got := s.do(fmt.Sprint("lrem k ", count, " x")); got != fmt.Sprint(removed) || s.do("lrange k 0 -1") != fmt.Sprint(list) {
			t.Errorf("count %d: removed %s, want %d, or the wrong ones", count, got, removed)
		}
		if got := s.records["k"].CountElements(); got != len(list) {
			t.Errorf("count %d: the record has %d elements, want %d", count, got, len(list))
		}
	}
}

func TestTimeoutArgument(t *testing.T) {
	const outOfRange = "ERR timeout is out of range"
	for text, want := range map[string]string{
		"0": "0", "2": "2000", "0.5": "500", "0.0001": "1", "1e3": "1000000", "-0.0001": "0", "-1": "ERR timeout is negative",
		"-inf": "ERR timeout is negative", "x": "ERR timeout is not a float or out of range", "inf": outOfRange, "0x7FFFFFFFFFFFFF": outOfRange,
	} {
		var a Args
		got := a.parseTimeout([]byte(text))
		if got == "" {
			got = fmt.Sprint(a.N)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
