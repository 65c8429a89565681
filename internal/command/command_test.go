package command

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
)

// run executes commands in sequence on a record with the initial value, and returns their replies and the
// final value. "-" stands for a missing record.
func run(t *testing.T, initial string, lines ...string) (replies []string, final string) {
	t.Helper()
	var r Record
	if initial != "-" {
		r.Begin(&kv.Head{Kind: kv.Live, Length: uint32(len(initial))}, []byte(initial))
	}
	var texts []Reply
	for _, line := range lines {
		argv := [][]byte{}
		for _, w := range strings.Split(line, " ") {
			argv = append(argv, []byte(w))
		}
		texts = append(texts, execute(t, &r, argv))
	}
	for _, a := range texts { // formatted last, to check that later commands did not modify earlier replies
		replies = append(replies, formatReply(a))
	}
	if final = "-"; r.Live {
		final = string(r.Value)
	}
	return replies, final
}

func execute(t *testing.T, r *Record, argv [][]byte) Reply {
	t.Helper()
	for _, c := range Table {
		if c.Name != string(argv[0]) {
			continue
		}
		var a Args
		if c.Parse != nil {
			if text := c.Parse(c, argv, &a); text != "" {
				return ErrorReply(text)
			}
		}
		return c.Run(r, &a, &Env{Now: 1_000_000, WallOffset: 500, MaxValue: 100})
	}
	t.Fatalf("unknown command %s", argv[0])
	return Reply{}
}

func formatReply(a Reply) string {
	switch a.Kind {
	case OK:
		return "OK"
	case Nil:
		return "nil"
	case Bulk:
		return string(a.Bytes)
	case Int, Bool:
		return string(appendInt(nil, a.N))
	case Array:
		var all []string
		for b := a.Bytes; len(b) > 0; {
			var one Reply
			one, b = NextReply(b)
			all = append(all, formatReply(one))
		}
		return "[" + strings.Join(all, " ") + "]"
	}
	return a.Text + string(a.Bytes)
}

func appendInt(b []byte, n int64) []byte {
	if n < 0 {
		b, n = append(b, '-'), -n
	}
	if n >= 10 {
		b = appendInt(b, n/10)
	}
	return append(b, byte('0'+n%10))
}

func TestCommands(t *testing.T) {
	for _, c := range []struct{ had, lines, answers, left string }{
		{"-", "get k", "nil", "-"},
		{"-", "set k v|get k|del k|get k", "OK|v|1|nil", "-"},
		{"old", "getset k new|get k", "old|new", "new"},
		{"5", "get k|incr k|get k|incrby k 10|get k", "5|6|6|16|16", "16"},
		{"a", "append k b|get k|append k c|get k", "2|ab|3|abc", "abc"},
		{"a", "append k " + strings.Repeat("b", 100), ErrTooLong, "a"},
		{"x", "incr k|incrbyfloat k 1", ErrNotInteger + "|" + ErrNotFloat, "x"},
		{"9223372036854775807", "incr k|decr k", ErrOverflow + "|9223372036854775806", "9223372036854775806"},
		{"hello", "getrange k 1 3|getrange k -3 -1|getrange k 3 1|getrange k 0 100|getrange k -1 -3|getrange k -100 0", "ell|llo||hello||h", "hello"},
		{"-", "getrange k 0 -1|setrange k 0 ", "|0", "-"},
		{"hello", "setrange k 1 ipp|get k|setrange k 7 !|strlen k", "5|hippo|8|8", "hippo\x00\x00!"},
		{"-", "setrange k -1 a|setrange k 100 a|setrange k 9223372036854775807 a", ErrOffset + "|" + ErrTooLong + "|" + errBeyondRedis, "-"},
		{"-", "setbit k 7 1|get k|setbit k 7 1|setbit k 17 0|setbit k 7 0|strlen k", "0|\x01|1|0|1|3", "\x00\x00\x00"},
		{"a", "expire k 100|setbit k 6 1|get k|setbit k 7 0|ttl k", "1|0|c|1|100", "b"},
		{"-", "setbit k -1 1|setbit k x 2|setbit k 4294967296 1|setbit k 800 1", strings.Repeat(ErrBitOffset+"|", 3) + ErrBitOffset + maxValueAdvice, "-"},
		{"-", "setbit k 0 2|setbit k 0 -1|setbit k 799 0|strlen k", strings.Repeat("ERR bit is not an integer or out of range|", 2) + "0|100", strings.Repeat("\x00", 100)},
		{"ab", "getbit k 1|getbit k 0|getbit k 100|bitcount k|bitcount k 1 1|bitcount k 0 3 bit", "1|0|0|6|3|2", "ab"},
		{"\x00\xf0", "bitpos k 1|bitpos k 0 1|bitpos k 1 0 0|bitpos k 0 1 -1", "8|12|-1|12", "\x00\xf0"},
		{"v", "set k w ifeq x|set k w ifeq v|set k z ifne w|set k y ifne w get", "nil|OK|nil|w", "w"},
		{"v", "delifeq k w|delex k ifne v|digest k|delex k ifeq v|delex k", "0|0|f7042be43fb80714|1|0", "-"},
		{"-", "bitfield k set u8 #1 255 get u4 6 get i8 8|strlen k|bitfield k incrby u8 8 1 overflow sat incrby u8 0 300 overflow fail set i4 0 9", "[0 3 -1]|2|[0 255 nil]", "\xff\x00"},
		{"-", "bitfield k set i64 0 9223372036854775807 incrby i64 0 2 overflow sat incrby i64 0 1 set i64 0 5", "[0 -9223372036854775807 -9223372036854775806 -9223372036854775806]", "\x00\x00\x00\x00\x00\x00\x00\x05"},
		{"a", "bitfield_ro k get u8 0|bitfield_ro k set u8 0 1|bitfield k get u64 0|bitfield k set u8 800 1|bitfield k overflow x", "[97]|ERR BITFIELD_RO only supports the GET subcommand|ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.|" + ErrBitOffset + maxValueAdvice + "|ERR Invalid OVERFLOW type specified", "a"},
		{"0.1", "incrbyfloat k 0.2|get k|incrbyfloat k -0.3", "0.3|0.3|0", "0"},
		{"-", "incrbyfloat k 3.0e3|incrbyfloat k inf|incrbyfloat k nan", "3000|" + ErrNaN + "|" + ErrNotFloat, "3000"},
		{strings.Repeat("9", 400), "incrbyfloat k -1e400", "0", "0"},
		{"v", "ttl k|expire k 100|ttl k|pexpiretime k|persist k|ttl k", "-1|1|100|1100500|1|-1", "v"},
		{"v", "expire k -1|get k|expire k 5", "1|nil|0", "-"},
		{"v", "getex k ex 100|getex k|ttl k|getex k persist|ttl k", "v|v|100|v|-1", "v"},
		{"-", "getex k ex x|set k v nx xx", "nil|" + ErrSyntax, "-"},
		{"v", "getex k ex x|set k w nx|set k w xx get|setnx k z", ErrNotInteger + "|nil|v|0", "w"},
	} {
		replies, final := run(t, c.had, strings.Split(c.lines, "|")...)
		if got := strings.Join(replies, "|"); got != c.answers || final != c.left {
			t.Errorf("%q on %q: got replies %q and value %q, want %q and %q", c.lines, c.had, got, final, c.answers, c.left)
		}
	}
}

// As in Redis, a SETBIT that changes nothing is not a write, so it does not trigger WATCH.
func TestSetBitWithoutChangeIsNoWrite(t *testing.T) {
	var r Record
	r.Begin(&kv.Head{Kind: kv.Live, Length: 1}, []byte("a"))
	for _, c := range []struct {
		bit    int64
		writes int
	}{{0, 0}, {1, 1}} {
		setBit(&r, &Args{N: 0, M: c.bit}, &Env{MaxValue: 100})
		if r.Writes != c.writes {
			t.Errorf("after SETBIT k 0 %d there were %d writes, want %d", c.bit, r.Writes, c.writes)
		}
	}
}

func TestClockConversion(t *testing.T) {
	e := Env{Now: 1000, WallOffset: -300}
	if at := e.ExpiryAfter(math.MaxInt64); at != math.MaxInt64 {
		t.Errorf("the maximum expiry saturates to %d", at)
	}
	if at := e.fromWall(e.ToWall(5000)); at != 5000 {
		t.Errorf("round trip of 5000 gives %d", at)
	}
	if at := e.fromWall(0); at <= 0 || at > e.Now {
		t.Errorf("Unix time 0 converts to %d", at)
	}
}

// Thousands of consecutive commands may modify one value, which must not be copied each time.
func TestAppendDoesNotCopyValue(t *testing.T) {
	r := Record{}
	r.Begin(&kv.Head{Kind: kv.Live, Length: 1000}, make([]byte, 1000))
	a, e := Args{Value: []byte("x")}, Env{MaxValue: 1 << 30}
	appendValue(&r, &a, &e)
	if n := testing.AllocsPerRun(10_000, func() { appendValue(&r, &a, &e) }); n > 0.1 {
		t.Errorf("each APPEND allocates %v times", n)
	}
}

func TestOversizedMGetBuildsNoReply(t *testing.T) {
	r := &Record{Live: true, Type: kv.TypeString, Length: 1 << 20, Value: make([]byte, 1<<20)}
	rs := slices.Repeat([]*Record{r}, MaxReplyBytes/len(r.Value)+1)
	reply := MGet.Do(rs, make([]Args, len(rs)), &Env{}, func(int, Change) { t.Fatal("a value was copied") })
	require.Equal(t, reply.Text, ErrReplyTooLarge)
}
