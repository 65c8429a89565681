package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/allocs"
)

// A long aggregate is copied once, even if it must wait for an earlier reply.
func TestLongRepliesAreCopiedOnce(t *testing.T) {
	const elements, size = 100, 10_000
	r := newRig(nil)
	r.hold = true
	r.feed([]byte("MGET a b\r\nMGET c d\r\n"))
	want := ""
	for seq := 1; seq >= 0; seq-- {
		value := strings.Repeat(fmt.Sprint(seq), size)
		reply := step.Reply{Code: command.Array, N: elements, Tag: r.held[seq].r.Tag}
		for range elements {
			reply.Value = (&command.Reply{Kind: command.Bulk, Bytes: []byte(value)}).Append(reply.Value)
		}
		if n := allocs.Of(func() { r.s.Complete(&reply, reply.Value) }); n > elements*size*3/2 {
			t.Errorf("reply %d allocated %d bytes", seq, n)
		}
		want = fmt.Sprintf("*%d\r\n", elements) + strings.Repeat(fmt.Sprintf("$%d\r\n%s\r\n", size, value), elements) + want
	}
	if r.collect(); r.takeOutput() != want {
		t.Error("the replies are damaged or out of order")
	}
}
