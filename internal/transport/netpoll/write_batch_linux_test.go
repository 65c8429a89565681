//go:build !portable

package netpoll

import (
	"io"
	"net"
	"strconv"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// writeResult records the result of a batched write.
type writeResult struct {
	n   int
	err error
}

func (w *writeResult) OnWritten(n int, err error) { w.n, w.err = n, err }

// writeToAll writes one byte to each socket, in one batch.
func writeToAll(sockets ...*Socket) []writeResult {
	var b WriteBatch
	results := make([]writeResult, len(sockets))
	for i, s := range sockets {
		b.Add(s, []byte("x"), &results[i])
	}
	b.Write()
	return results
}

// A WriteBatch writes as much as each socket accepts, also with more sockets than fit in one system call.
func TestWriteBatch(t *testing.T) {
	const many, size = 2*maxGroup + 3, 32 << 20
	l := run(t, func([]step.Input) {})
	var b WriteBatch
	for round := range 2 {
		if round == 1 {
			a := acquireAIO() // the next one that the pool returns
			was := a.context
			a.context = 0 // simulate a system without AIO
			a.release()
			defer func() { a.context = was }()
		}
		results := make([]writeResult, many)
		far := make([]*net.TCPConn, many)
		for i := range many {
			var s *Socket
			s, far[i] = pair(t, l)
			text := []byte(strconv.Itoa(i))
			switch i {
			case 1: // too large for the socket buffer
				text = make([]byte, size)
			case 2:
				s.Close()
			}
			b.Add(s, text, &results[i])
		}
		b.Write()
		for i, w := range results {
			want := strconv.Itoa(i)
			switch i {
			case 1:
				if w.err != nil || w.n == 0 || w.n == size {
					t.Errorf("a full socket took %d bytes: %v", w.n, w.err)
				}
				continue
			case 2:
				if w.err == nil {
					t.Error("a closed socket took bytes")
				}
				continue
			}
			if w.n != len(want) || w.err != nil {
				t.Fatalf("round %d: socket %d reported %d bytes, not %d: %v", round, i, w.n, len(want), w.err)
			}
			got := make([]byte, len(want))
			if _, err := io.ReadFull(far[i], got); err != nil || string(got) != want {
				t.Fatalf("round %d: socket %d got %q, not %q: %v", round, i, got, want, err)
			}
		}
	}
}
