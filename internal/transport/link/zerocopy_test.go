package link

import (
	"io"
	"testing"
)

// A shared buffer does not count as the outbox's memory, and is released once written. Written shows the
// progress of a slow peer.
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
	// the last read starts only after the previous write is counted
	for _, n := range []int{copied, drainChunk, 1} {
		if _, err := io.CopyN(io.Discard, far, int64(n)); err != nil {
			t.Fatal(err)
		}
	}
	if want := int64(copied + drainChunk); o.Written() < want || o.Copied() != 0 {
		t.Errorf("%d bytes are copied, %d taken, want %d of them", o.Copied(), o.Written(), want)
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
