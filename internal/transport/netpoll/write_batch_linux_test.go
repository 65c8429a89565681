//go:build !portable

package netpoll

import (
	"io"
	"net"
	"strconv"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// wrote is what a burst told of a write.
type wrote struct {
	n   int
	err error
}

func (w *wrote) Wrote(n int, err error) { w.n, w.err = n, err }

// A burst writes to each of its sockets what that one takes, more than fit into a system call.
func TestBurst(t *testing.T) {
	const many, size = 2*aioMost + 3, 32 << 20
	l := run(t, func([]step.Input) {})
	var b WriteBatch
	for round := range 2 {
		if round == 1 {
			a := takeAIO() // it is the next to be used
			was := a.context
			a.context = 0 // as on a system that has none
			a.done()
			defer func() { a.context = was }()
		}
		told := make([]wrote, many)
		far := make([]*net.TCPConn, many)
		for i := range many {
			var s *Socket
			s, far[i] = pair(t, l)
			text := []byte(strconv.Itoa(i))
			switch i {
			case 1: // it can't take all
				text = make([]byte, size)
			case 2:
				s.Close()
			}
			b.Add(s, text, &told[i])
		}
		b.Write()
		for i, w := range told {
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
				t.Fatalf("round %d: socket %d was told of %d bytes, not %d: %v", round, i, w.n, len(want), w.err)
			}
			got := make([]byte, len(want))
			if _, err := io.ReadFull(far[i], got); err != nil || string(got) != want {
				t.Fatalf("round %d: socket %d got %q, not %q: %v", round, i, got, want, err)
			}
		}
	}
}
