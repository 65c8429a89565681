package difftest

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// raw holds inputs that no client library sends. Each is sent on a new connection.
var raw = []string{
	"PING\r\n", "PING\n", "ping 'a b'\r\n", "\r\n\r\nPING\r\n", "   PING   x  \r\n", "ECHO \"\\x41\\n\\q\\\"\"\r\n", "ECHO 'it\\'s'\r\n",
	"ECHO a\"b c\"\r\n", "ECHO \"a\r\n", "ECHO 'a'b\r\n", "ECHO \"\"\r\n", "SET a\r\n", "*0\r\n*-1\r\nPING\r\n", "*1\r\n$4\r\nPING\r\n",
	"*x\r\n", "*\r\n", "*1\r\nPING\r\n", "*1\r\n:4\r\n", "*1\r\n$x\r\n", "*1\r\n$-1\r\n", "*1\r\n$-5\r\n", "*1\r\n$536870913\r\n",
	"*99999999999\r\n", "*2147483648\r\n", "*+1\r\n$4\r\nPING\r\n", "*01\r\n$4\r\nPING\r\n", "*1\r\n$04\r\nPING\r\n",
	"*1\r\n$4\r\nPINGxx*1\r\n$4\r\nPING\r\n", "*1\r\n$0\r\n\r\n", "*2\r\n$4\r\nECHO\r\n$0\r\n\r\n", "$4\r\nPING\r\n", ":1\r\n", "+OK\r\n",
	"*1\n$4\nPING\n", "GET a\rb\r\n", "*1\r\n$4\r\nPING\r\nPING\r\n*1\r\n$4\r\nPING\r\n", "QUIT\r\nPING\r\n", "*2\r\n$3\r\nGET\r\n*",
	strings.Repeat("a", 70_000), "*" + strings.Repeat("1", 70_000), "*1\r\n$" + strings.Repeat("1", 70_000),
	"*1\r\n\r\n", "*1048577\r\n$4", "*2147483647\r\n$4",
	// Redis finds no line end after a zero byte.
	"PING a\x00b\r\nPING\r\nP", "\x00\r\nPING\r\nP", "PING\r\nPING \x00\nPING\r\nP", "*1\x00\r\n$4\r\nPING\r\nP", "*1\r\n$\x004\r\nPING\r\nP",
	// Arguments that Redis treats as C strings end at a zero byte.
	"*2\r\n$4\r\nSCAN\r\n$2\r\n1\x00\r\n", "*2\r\n$4\r\nSCAN\r\n$1\r\n\x00\r\n", "*4\r\n$3\r\nSET\r\n$2\r\nzz\r\n$1\r\n1\r\n$4\r\nxx\x00y\r\n",
	"SELECT 2147483647\r\n", "SELECT 2147483648\r\n", "SELECT 9223372036854775808\r\n", "COMMAND INFO nope client|nope\r\n",
	"CLIENT KILL ID 0 x\r\n", "CLIENT KILL ID 99999 SKIPME\r\n", "CLIENT KILL nope x y\r\n", "CLIENT KILL ID\r\n",
	"CLIENT LIST ID -1\r\n", "CLIENT LIST ID 0 99999\r\n", "CLIENT LIST ID -1 x\r\n", "CLIENT LIST ID\r\n",
	"HELLO 3 AUTH nobody x SETNAME\r\n", "HELLO 3 AUTH default x SETNAME\r\n", "HELLO 2 SETNAME 'a b' AUTH nobody x\r\n",
	"HELLO 3 SETNAME abc FOO\r\nCLIENT GETNAME\r\n", "HELLO 2 SETNAME abc AUTH nobody x\r\nCLIENT GETNAME\r\n",
	"POST / HTTP/1.1\r\nHost: store\r\n\r\nFLUSHALL\r\n", "GET / HTTP/1.1\r\nhost: store\r\n\r\nFLUSHALL\r\n",
	"HOST:\r\n", "Host:store\r\n", "*1\r\n$4\r\npost\r\n", "*2\r\n$4\r\nECHO\r\n$4\r\npost\r\n",
}

// RunRaw sends unusual and invalid protocol input to the store and to Redis. It compares all output, and
// whether the connection is closed.
func RunRaw(t *testing.T, addr string) {
	theirs := StartRedis(t)
	exchange(t, addr, "FLUSHALL\r\n") // the new Redis is empty too
	for _, in := range raw {
		got, want := exchange(t, addr, in), exchange(t, theirs, in)
		if got != want {
			t.Errorf("%.60q\nstore %.300q\nredis %.300q", in, got, want)
		}
	}
}

// endMarker is the last reply on a connection that stays open.
const endMarker = "the end of it"

// exchange sends in, and returns all output up to endMarker or the end of the connection.
func exchange(t *testing.T, addr, in string) string {
	t.Helper()
	p := dial(t, addr)
	defer p.conn.Close()
	_ = p.conn.SetDeadline(time.Now().Add(replyTimeout))
	_, _ = io.WriteString(p.conn, in)
	var out bytes.Buffer
	if strings.HasSuffix(in, "\n") {
		_, _ = io.WriteString(p.conn, "*2\r\n$4\r\nECHO\r\n$13\r\n"+endMarker+"\r\n")
	} else if c, ok := p.conn.(interface{ CloseWrite() error }); ok {
		_ = c.CloseWrite()
	}
	b := make([]byte, 4096)
	for !strings.Contains(out.String(), endMarker) {
		n, err := p.in.Read(b)
		out.Write(b[:n])
		if err != nil {
			if e, ok := err.(net.Error); ok && e.Timeout() {
				t.Fatalf("%.60q: no reply", in)
			}
			break // closed or reset; keep the output so far
		}
	}
	return out.String()
}

// withNewerOptions are the commands that have options which Redis 7.0 lacks, such as KEEPREF, CLAIM or AGGREGATE COUNT.
var withNewerOptions = []string{"xadd", "xtrim", "xreadgroup", "zinter", "zinterstore", "zunion", "zunionstore"}

// RunCommandInfo compares the store's command metadata with that of Redis.
func RunCommandInfo(t *testing.T, addr string) {
	a, b := dial(t, addr), dial(t, StartRedis(t))
	useRESP3(t, a, b)
	for _, name := range names(t, a) {
		if name == "zrank" || name == "zrevrank" || name == "hscan" {
			continue // WITHSCORE and NOVALUES are newer than this Redis
		}
		for _, about := range []string{"INFO", "DOCS"} {
			if about == "DOCS" && slices.Contains(withNewerOptions, name) {
				continue
			}
			got, err1 := a.call("COMMAND", about, name)
			want, err2 := b.call("COMMAND", about, name)
			if err1 != nil || err2 != nil {
				t.Fatal(err1, err2)
			}
			if unknown := len(want.list) == 0 || want.list[0].kind == '_'; unknown {
				continue // it is newer than this Redis
			}
			if about == "INFO" && (name == "wait" || spec.Named(name).Is(spec.Blocking)) { // Redis 7.2 allows them in scripts
				flags := &want.list[0].list[2]
				flags.list = slices.DeleteFunc(flags.list, func(r reply) bool { return r.text == "noscript" })
				flags.text = strconv.Itoa(len(flags.list))
			}
			if got, want := formatMetadata(got), formatMetadata(want); got != want {
				t.Errorf("COMMAND %s %s\nstore %s\nredis %s", about, name, got, want)
			}
		}
	}
}

// omittedFields are the metadata fields that the store does not report, such as a command's history.
var omittedFields = map[string]bool{"summary": true, "complexity": true, "notes": true, "history": true, "since": true, "deprecated_since": true, "replaced_by": true, "doc_flags": true, "subcommands": true}

// formatMetadata formats a reply without omittedFields, and without subcommands, of which the store has
// fewer.
func formatMetadata(r reply) string {
	text := string(r.kind) + r.text
	switch {
	case r.kind == '*' && len(r.list) == 10:
		r.list = r.list[:9] // the last are the subcommands
	case r.kind == '%':
		text = "%"
		for i := 0; i+1 < len(r.list); i += 2 {
			if !omittedFields[r.list[i].text] {
				text += " " + r.list[i].text + formatMetadata(r.list[i+1])
			}
		}
		return text
	}
	for _, item := range r.list {
		text += " " + formatMetadata(item)
	}
	return text
}

// names returns the store's commands and subcommands, sorted.
func names(t *testing.T, p *peer) (list []string) {
	r, err := p.call("COMMAND", "LIST", "FILTERBY", "PATTERN", "*")
	if err != nil || len(r.list) == 0 {
		t.Fatalf("COMMAND LIST: %v %v", r, err)
	}
	for _, n := range r.list {
		list = append(list, n.text)
	}
	slices.Sort(list)
	return list
}
