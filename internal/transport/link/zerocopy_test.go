package link

import (
	"io"
	"testing"
)

// What is lent to an outbox takes no memory of its own, and is told of once it has left. A peer that
// takes a little is seen to do so.
func TestSharedBytes(t *testing.T) {
	near, far := pipePair(t)
	o := NewOutbox(near, nil)
	const copied, shared = 1000, 100_000
	freed := make(chan struct{})
	o.Append(make([]byte, copied))
	o.AppendShared(make([]byte, shared), func() { close(freed) })
	if o.Copied() != copied || o.Pending() != copied+shared {
		t.Errorf("%d bytes are copied, %d pending", o.Copied(), o.Pending())
	}
	o.Flush()
	for _, n := range []int{copied, drainChunk, 1} { // the last one begins when the one before is counted
		if _, err := io.CopyN(io.Discard, far, int64(n)); err != nil {
			t.Fatal(err)
		}
	}
	if least := int64(copied + drainChunk); o.Taken() < least || o.Copied() != 0 {
		t.Errorf("%d bytes are copied, %d taken, want %d of them", o.Copied(), o.Taken(), least)
	}
	if _, err := io.CopyN(io.Discard, far, shared-drainChunk-1); err != nil {
		t.Fatal(err)
	}
	<-freed
	waitIdle(o)
	if o.Pending() != 0 || o.Copied() != 0 {
		t.Errorf("%d bytes are copied, %d pending in the end", o.Copied(), o.Pending())
	}
}
