package resp

import (
	"bytes"
	"math/rand"
	"slices"
	"testing"
)

// To run: go test -fuzz FuzzFeed -fuzztime 30s ./internal/frontend/resp

// FuzzFeed feeds arbitrary bytes, once whole and once in pieces. The replies must be identical, nothing may
// panic, and the buffered input must stay bounded.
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
		whole.host.clients = nil // CLIENT LIST would show the buffered bytes, which differ
		whole.feed(data)
		want := whole.takeOutput()

		rng := rand.New(rand.NewSource(seed))
		chunked := newRig(small)
		chunked.host.clients = nil
		chunked.hold, chunked.shuffle = true, rng
		for rest := data; len(rest) > 0 || chunked.s.replies.len() > 0 || chunked.s.Runnable(); {
			if chunked.s.Closing() {
				break
			}
			if chunked.s.Full() || len(rest) == 0 {
				chunked.release()
				chunked.feed(nil)
				continue
			}
			n := min(len(rest), 1+rng.Intn(30))
			chunked.feed(append([]byte(nil), rest[:n]...))
			rest = rest[n:]
			if held := len(chunked.s.input.unparsed()); held > 1000 {
				t.Fatalf("%d bytes are held", held)
			}
		}
		chunked.collect()
		if got := chunked.takeOutput(); got != want {
			t.Fatalf("in pieces %q\nwhole %q", got, want)
		}
	})
}

// FuzzArguments encodes arbitrary arguments as clients do. The parser must return the same arguments and
// consume no byte after them.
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
		limits.Script.Steps, limits.Script.Bytes = 500_000, 32<<20
		p := parser{limits: &limits}
		p.reset()
		b = append(b, "PING\r\n"...)
		for cut := 0; cut < whole; cut += 1 + cut/2 { // as if the command arrived in pieces
			if o := p.next(b[:cut], true); o != parseIncomplete {
				t.Fatalf("the first %d of %d bytes give parse result %d", cut, whole, o)
			}
		}
		if o := p.next(b, true); o != parseOK || p.pos != whole {
			t.Fatalf("parse result %d after %d of %d bytes", o, p.pos, whole)
		}
		if got := p.arguments(b, nil); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("%q became %q", want, got)
		}
	})
}
