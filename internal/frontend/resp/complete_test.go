package resp

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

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
		reserved := 0
		if n := allocs.Of(func() { reserved = r.s.Complete(&reply, reply.Value) }); n > elements*size*3/2 {
			t.Errorf("reply %d allocated %d bytes", seq, n)
		}
		if reserved > len(reply.Value) || (reserved >= elements*size) != (seq == 0) {
			t.Errorf("reply %d keeps %d of %d bytes reserved", seq, reserved, len(reply.Value))
		}
		want = fmt.Sprintf("*%d\r\n", elements) + strings.Repeat(fmt.Sprintf("$%d\r\n%s\r\n", size, value), elements) + want
	}
	if r.collect(); r.takeOutput() != want {
		t.Error("the replies are damaged or out of order")
	}
}

// A long slice of a streamed reply keeps its reservation until it is sent.
func TestLongSlicesStayReserved(t *testing.T) {
	r := newRig(nil)
	r.hold = true
	r.feed([]byte("LRANGE a 0 -1\r\n"))
	r.s.Complete(&step.Reply{Code: command.Array, N: 2, Snapshot: 1, Tag: r.held[0].r.Tag}, nil)
	want := "*2\r\n"
	for i := range 2 {
		value := strings.Repeat(fmt.Sprint(i), 2*maxIdleBuffer)
		slice := step.Reply{Code: command.Array, N: 1, Tag: r.s.RequestSlice(nil)[0].Tag}
		slice.Value = (&command.Reply{Kind: command.Bulk, Bytes: []byte(value)}).Append(nil)
		reserved := r.s.Complete(&slice, slice.Value)
		if shared := r.s.SharedValues(); len(shared) != 1 || shared[0].Budget != CoreBudget || len(shared[0].Value) != reserved || reserved < len(value) {
			t.Errorf("slice %d keeps %d bytes reserved in %d values", i, reserved, len(shared))
		}
		r.collect()
		want += fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	}
	if r.takeOutput() != want {
		t.Error("the reply is damaged")
	}
}

func TestInputBufferOfLongCommandIsReleased(t *testing.T) {
	r := newRig(nil)
	value := strings.Repeat("v", maxConsumedBytes)
	request := encodeCommand("MSET", "a", value, "b", value)
	r.s.Feed(request[:1], nil)
	buffer := weak.Make(&r.s.Feed(request[1:], nil)[0].Statements[0].Keys[0][0])
	if runtime.GC(); buffer.Value() != nil {
		t.Error("the session still refers to the buffer")
	}
	runtime.KeepAlive(r)
}

func TestInputBufferOfLargeValueIsReleased(t *testing.T) {
	r := newRig(nil)
	request := encodeCommand("SET", "a", strings.Repeat("v", maxConsumedBytes))
	r.s.Feed(request[:1], nil)
	buffer := weak.Make(&r.s.Feed(request[1:], nil)[0].Value[0])
	runtime.GC()
	if buffer.Value() != nil {
		t.Error("the session still refers to the buffer")
	}
	runtime.KeepAlive(r)
}

// The core copies a long member several times within one step, while it holds the batch.
func TestPackedMemberDoesNotKeepItsInputBuffer(t *testing.T) {
	r := newRig(nil)
	request := slices.Concat(encodeCommand("HSET", "a", "field", strings.Repeat("v", maxConsumedBytes)), encodeCommand("PEXPIRE", "a", "1000"))
	last := maxConsumedBytes
	r.s.Feed(request[:1], nil)
	r.s.Feed(request[1:last], nil)
	buffer := weak.Make(&r.s.input.buf[0])
	batch := r.s.Feed(request[last:], nil)
	if runtime.GC(); buffer.Value() != nil {
		t.Error("the batch still refers to the buffer")
	}
	expect(t, string(batch[0].Key), "a")
	runtime.KeepAlive(r)
}

func TestTooManyKeysNeverReachTheCore(t *testing.T) {
	const keys = 10
	r := newRig(func(l *Limits) { l.MaxTransaction = keys * statementKeyBytes })
	del := slices.Repeat([]string{"DEL"}, 2+keys)
	refusal := "-" + transactionLimitText(keys*statementKeyBytes) + "\r\n"
	expect(t, r.call(del[1:]...), ":0\r\n")
	expect(t, r.call(del...), refusal)
	expect(t, r.call(append([]string{"MIGRATE", "127.0.0.1", "1", "", "0", "1", "KEYS"}, del[1:]...)...), refusal)
	r.call("MULTI")
	expect(t, r.call(del...), refusal)
}
