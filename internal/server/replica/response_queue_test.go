package replica

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A slow sync leaves many large groups, which no budget counts once they are free.
func TestQueueRetainsLittleAfterBurst(t *testing.T) {
	var q Queue
	for lsn := range LSN(maxFreeGroups) {
		var a Responses
		a.buf = append(wire.AppendUnsealed(nil, &wire.Frame{Type: wire.ReadReply}), make([]byte, maxRetainedBytes/2)...)
		a.finishResponse(lsn + 1)
		q.Add(&a)
	}
	q.Release(maxFreeGroups, nil)
	retained := 0
	for _, g := range q.free {
		retained += cap(g.buf)
	}
	if retained == 0 || retained > maxFreeBuffers*maxRetainedBytes || retained != q.freeBytes {
		t.Errorf("%d bytes are retained, and %d are counted", retained, q.freeBytes)
	}

	q.LimitReuse(1000)
	var a Responses
	a.buf = append(wire.AppendUnsealed(nil, &wire.Frame{Type: wire.ReadReply}), make([]byte, 1000)...)
	a.finishResponse(1)
	q.Add(&a)
	if q.Release(1, nil); len(q.free) > 0 || q.freeBytes > 0 || cap(a.buf) > 0 {
		t.Errorf("under a lower limit, %d groups and a batch of %d bytes are retained", len(q.free), cap(a.buf))
	}
}
