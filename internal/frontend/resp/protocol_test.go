package resp

import (
	"github.com/distributedstorage/ds/internal/command/acl"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
)

func hashPartition(key string) kv.Partition { return kv.HashKey(0, []byte(key)).Partition() }

func TestProtocolErrorsClose(t *testing.T) {
	long := strings.Repeat("x", 64<<10+1)
	for _, c := range []struct{ in, want string }{
		{"*x\r\n", "invalid multibulk length"},
		{"*2147483648\r\n", "invalid multibulk length"},
		{"*" + long, "too big mbulk count string"},
		{"*1\r\nx\r\n", "expected '$', got 'x'"},
		{"*1\r\n$-1\r\n", "invalid bulk length"},
		{"*1\r\n$536870913\r\n", "invalid bulk length"},
		{"*1\r\n$" + long, "too big bulk count string"},
		{long, "too big inline request"},
		{"GET \"a\r\n", "unbalanced quotes in request"},
		{"GET 'a'b\r\n", "unbalanced quotes in request"},
	} {
		r := newRig(nil)
		r.feed([]byte("PING\r\n" + c.in))
		r.feed([]byte("PING\r\n"))
		expect(t, r.takeOutput(), "+PONG\r\n-ERR Protocol error: "+c.want+"\r\n")
		if !r.s.Closing() || !r.s.Full() {
			t.Errorf("%.20q: the session stays open", c.in)
		}
	}
}

func TestUnauthenticatedLimits(t *testing.T) {
	for in, want := range map[string]string{
		"*11\r\n":              "unauthenticated multibulk length",
		"*2\r\n$16385\r\n":     "unauthenticated bulk length",
		"*1\r\n$4\r\nPING\r\n": "",
	} {
		r := newRig(nil)
		r.host.users = acl.New("p")
		r.s = New(1, r.limits, r.host)
		r.feed([]byte(in))
		if want == "" {
			expect(t, r.takeOutput(), "-NOAUTH Authentication required.\r\n")
			continue
		}
		expect(t, r.takeOutput(), "-ERR Protocol error: "+want+"\r\n")
	}
}

func TestEmptyCommandsAreIgnored(t *testing.T) {
	r := newRig(nil)
	r.feed([]byte("\r\n\n  \r\n*0\r\n*-1\r\n*-10\r\nPING\r\n"))
	expect(t, r.takeOutput(), "+PONG\r\n")
}

func TestInlineWords(t *testing.T) {
	for in, want := range map[string]string{
		`ECHO a`:                "a",
		`ECHO "a b"`:            "a b",
		`ECHO "\x41\n\t\"\\\q"`: "A\n\t\"\\q",
		`ECHO "\b\a\r"`:         "\b\a\r",
		`ECHO 'it\'s "\n'`:      `it's "\n`,
		`ECHO ""`:               "",
		"\t ECHO   x  ":         "x",
		`ECHO a"b c"`:           "ab c",
		`echo "\x4"`:            "x4",
	} {
		r := newRig(nil)
		r.feed([]byte(in + "\r\n"))
		expect(t, r.takeOutput(), string(appendBulkString(nil, want)))
	}
}

// A key or value above its limit gets an error. The rest of the command is skipped without being buffered,
// and the connection stays open.
func TestOversizedArgumentsAreSkipped(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxKey, l.MaxValue, l.MaxCommand = 10, 1000, 3000 })
	big := strings.Repeat("x", 100_000)
	for _, c := range []struct {
		words []string
		want  string
	}{
		{[]string{"SET", "k", big}, "ERR value of 100000 bytes is longer than the limit of 1000 bytes (--max-value)"},
		{[]string{"SET", big, "v"}, "ERR key of 100000 bytes is longer than the limit of 10 bytes (--max-key)"},
		{[]string{"SET", "elevenbytes", "v"}, "ERR key of 11 bytes is longer than the limit of 10 bytes (--max-key)"},
		{[]string{"MSET", "a", "1", "b", big, big, "c"}, "ERR value of 100000 bytes is longer than the limit of 1000 bytes (--max-value)"},
		{[]string{big}, "ERR value of 100000 bytes is longer than the limit of 1000 bytes (--max-value)"},
		{[]string{"MSET", "a", big[:900], "b", big[:900], "c", big[:900], "d", big[:900]}, "ERR the command is longer than the limit of 3000 bytes, which grows with --transaction-budget"},
	} {
		data := append(encodeCommand(c.words...), "PING\r\n"...)
		peak := 0
		for len(data) > 0 {
			n := min(777, len(data))
			r.feed(data[:n])
			peak = max(peak, cap(r.s.input.buf))
			data = data[n:]
		}
		expect(t, r.takeOutput(), "-"+c.want+"\r\n+PONG\r\n")
		if peak > 8<<10 {
			t.Errorf("%v bytes were kept", peak)
		}
	}
}

// A command with too many arguments is skipped in the same way.
func TestTooManyArgumentsAreSkipped(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxArguments = 3 })
	r.feed(append(encodeCommand("DEL", "a", "b", "c"), "PING\r\n"...))
	expect(t, r.takeOutput(), "-ERR the command has more arguments than the limit of 3\r\n+PONG\r\n")
}

func TestLargeValueInPieces(t *testing.T) {
	r := newRig(nil)
	value := strings.Repeat("0123456789", 400_000)
	data := encodeCommand("SET", "k", value)
	for len(data) > 0 {
		n := min(64<<10, len(data))
		r.feed(data[:n])
		data = data[n:]
	}
	expect(t, r.takeOutput(), "+OK\r\n")
	expect(t, r.call("STRLEN", "k"), ":"+strconv.Itoa(len(value))+"\r\n")
	if r.call("GET", "k") != "$4000000\r\n"+value+"\r\n" {
		t.Error("the value came back different")
	}
	r.feed([]byte("PING\r\n"))
	if cap(r.s.input.buf) > maxIdleBuffer {
		t.Errorf("%d bytes are kept", cap(r.s.input.buf))
	}
}

func TestAnySizeLastsUntilReset(t *testing.T) {
	r := newRig(func(l *Limits) { l.MaxKey, l.MaxValue = 10, 10 })
	runExchanges(t, r, []exchange{
		{"DS ANYSIZE", "+OK"},
		{"DS ANYSIZE", "+OK"},
		{"SET elevenbytes elevenbytes", "+OK"},
		{"RESET", "+RESET"},
		{"SET elevenbytes v", "-ERR key of 11 bytes is longer than the limit of 10 bytes (--max-key)"},
		{"GETDEL elevenbytes", "$11 elevenbytes"},
	})
}
