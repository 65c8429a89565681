package resp

import (
	"bytes"
	"math/rand"
	"slices"
	"testing"
)

// To run: go test -fuzz FuzzFeed -fuzztime 30s ./internal/frontend/resp

// FuzzFeed feeds any bytes, once whole and once in pieces. The answers must be the same, nothing
// may panic, and the memory held must stay bounded.
func FuzzFeed(f *testing.F) {
	for _, s := range []string{
		"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n*2\r\n$3\r\nGET\r\n$1\r\na\r\n",
		"SET a \"x\\x41\\\"\"\r\nMGET a 'b c'\r\n", "*1\r\n$-1\r\n", "*-1\r\n*0\r\nPING\r\n", "*2\r\n$3\r\nGET\r\n$99\r\n",
		"HELLO 3\r\nSCAN 0 MATCH [^a-z]*\r\n", "CLIENT LIST\r\nCOMMAND INFO get\r\nCONFIG GET *\r\n",
		"DEL a a a\r\nKEYS *\r\nDS WHY a\r\nQUIT\r\nPING\r\n",
	} {
		f.Add([]byte(s), int64(1))
	}
	small := func(l *Limits) { l.MaxKey, l.MaxValue, l.MaxCommand, l.MaxInline, l.MaxPending = 20, 50, 200, 300, 4 }
	f.Fuzz(func(t *testing.T, data []byte, seed int64) {
		whole := newRig(small)
		whole.host.clients = nil // their lines show how many bytes are held
		whole.feed(data)
		want := whole.take()

		rng := rand.New(rand.NewSource(seed))
		odd := newRig(small)
		odd.host.clients = nil
		odd.hold, odd.shuffle = true, rng
		for rest := data; len(rest) > 0 || odd.s.replies.len() > 0 || odd.s.Runnable(); {
			if odd.s.Closing() {
				break
			}
			if odd.s.Full() || len(rest) == 0 {
				odd.release()
				odd.feed(nil)
				continue
			}
			n := min(len(rest), 1+rng.Intn(30))
			odd.feed(append([]byte(nil), rest[:n]...))
			rest = rest[n:]
			if held := len(odd.s.input.unparsed()); held > 1000 {
				t.Fatalf("%d bytes are held", held)
			}
		}
		odd.collect()
		if got := odd.take(); got != want {
			t.Fatalf("in pieces %q\nwhole %q", got, want)
		}
	})
}

// FuzzArguments encodes any arguments as clients do. The parser must return the same arguments and
// read no byte after them.
func FuzzArguments(f *testing.F) {
	f.Add([]byte("SET\x00a\x00b c"), byte(0))
	f.Add([]byte("\r\n,$5\r\n,,*"), byte(','))
	f.Fuzz(func(t *testing.T, data []byte, between byte) {
		want := bytes.Split(data, []byte{between})
		b := appendArray(nil, len(want))
		for _, a := range want {
			b = appendBulk(b, a)
		}
		whole := len(b)
		limits := DefaultLimits()
		p := parser{limits: &limits}
		p.reset()
		b = append(b, "PING\r\n"...)
		for cut := 0; cut < whole; cut += 1 + cut/2 { // as if the command arrived in pieces
			if o := p.next(b[:cut], true); o != more {
				t.Fatalf("the first %d of %d bytes are outcome %d", cut, whole, o)
			}
		}
		if o := p.next(b, true); o != ready || p.pos != whole {
			t.Fatalf("outcome %d after %d of %d bytes", o, p.pos, whole)
		}
		if got := p.arguments(b, nil); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("%q became %q", want, got)
		}
	})
}
