package resp

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// inputBuffer holds received bytes that could not be parsed at once: a partial command, or commands
// delayed by backpressure.
type inputBuffer struct {
	buf   []byte
	start int // offset of the first unparsed byte
	heap  kv.Heap
}

func (b *inputBuffer) unparsed() []byte { return b.buf[b.start:] }

// heldBytes returns the memory to account for. A large buffer counts with its capacity.
func (b *inputBuffer) heldBytes() int {
	if n := len(b.buf) - b.start; n <= maxIdleBuffer {
		return n
	}
	return cap(b.buf)
}

// replace sets the contents to a copy of data.
func (b *inputBuffer) replace(data []byte) {
	if cap(b.buf) > maxIdleBuffer {
		b.buf = nil
	}
	b.buf, b.start = append(b.buf[:0], data...), 0
}

// inputEnd has positions in the unparsed bytes. Each is 0 if it is unknown.
type inputEnd struct {
	expected int // the end of the command or argument being received
	latest   int // beyond it, the command is refused
}

// append adds data after the unparsed bytes.
func (b *inputBuffer) append(data []byte, end inputEnd) {
	b.compact()
	if need := len(b.buf) + len(data); need > cap(b.buf) {
		capacity := b.chooseCapacity(need, end)
		b.heap.MakeRoom(capacity)
		bigger := make([]byte, len(b.buf), max(need, capacity))
		copy(bigger, b.buf)
		b.buf = bigger
	}
	b.buf = append(b.buf, data...)
}

// chooseCapacity gives the buffer spare room for as much as it has held, so a pipeline takes little more than one read.
// Towards the expected end it doubles, but only to just beyond that. So memory grows with the bytes received, not with
// the length that the client announced. It grows by at least a quarter, or a low estimate would cause many copies.
func (b *inputBuffer) chooseCapacity(need int, end inputEnd) int {
	capacity := need + min(len(b.buf), max(maxDoubledBytes, need/4))
	if expected := b.start + addTrailingRoom(end.expected); end.expected > 0 && expected >= need {
		capacity = max(wire.ChooseCapacity(need, expected, 2), len(b.buf)+len(b.buf)/4)
	}
	if latest := b.start + addTrailingRoom(end.latest); end.latest > 0 && latest >= need {
		capacity = min(capacity, latest)
	}
	return capacity
}

// maxDoubledBytes is the length above which a buffer grows by less, unless its command needs more.
const maxDoubledBytes = 1 << 20

// The read that completes an argument often has more, such as an option or EXEC. A long argument gets room for that,
// up to the length of a read, or the last bytes would double its buffer.
const trailingShare, maxTrailingBytes = 64, 64 << 10

func addTrailingRoom(end int) int { return end + min(end/trailingShare, maxTrailingBytes) }

// compact moves the unparsed bytes to the front of the buffer if they fit in the space before them.
// No request may still refer to that space.
func (b *inputBuffer) compact() {
	if b.start == 0 || b.start < len(b.buf)-b.start {
		return
	}
	n := copy(b.buf, b.unparsed())
	b.buf, b.start = b.buf[:n], 0
	if n == 0 && cap(b.buf) > maxIdleBuffer {
		b.buf = nil
	}
}

// fit frees the spare capacity of a buffer that heldBytes counts by its contents.
func (b *inputBuffer) fit() {
	rest := b.unparsed()
	if len(rest) <= maxIdleBuffer && cap(b.buf) > len(rest)+len(rest)/4+minSpareBytes {
		b.buf, b.start = bytes.Clone(rest), 0
	}
}

// minSpareBytes is the spare capacity that is not worth a copy.
const minSpareBytes = 512

// maxConsumedBytes is how much parsed input a buffer may keep. No budget counts it.
const maxConsumedBytes = 1 << 20

// A command keeps a buffer that is longer by at most 1/maxSlackShare of it.
const maxSlackShare = 16

// yieldsToCommand reports whether a command may keep the buffer. Its words have this length, and rest bytes follow it.
// The words must nearly fill the buffer, and releaseConsumed must be certain to replace that.
func (b *inputBuffer) yieldsToCommand(length, rest int) bool {
	isBuffered := len(b.unparsed()) >= length
	return isBuffered && length > maxConsumedBytes && rest <= maxIdleBuffer && cap(b.buf) <= length+length/maxSlackShare
}

// releaseConsumed moves the unparsed bytes to a new buffer after a long command, and reports whether it did.
func (b *inputBuffer) releaseConsumed() bool {
	rest := b.unparsed()
	if b.start <= maxConsumedBytes || len(rest) > maxIdleBuffer {
		return false
	}
	b.buf, b.start = append([]byte(nil), rest...), 0
	return true
}

// detachLargeValues lets the core keep the large values in batch without copying them. They point
// into the buffer, so the unparsed bytes move to a new one. If those are longer than the values, it
// copies the values instead. It reports whether it has replaced the buffer.
func (b *inputBuffer) detachLargeValues(batch []step.Input) bool {
	large := 0
	for i := range batch {
		if n := len(batch[i].Value); n > wire.LargeValue {
			batch[i].Shared = true
			large += n
		}
	}
	if large == 0 {
		return false
	}
	if rest := b.unparsed(); len(rest) <= large {
		b.buf, b.start = append([]byte(nil), rest...), 0
		for i := range batch { // if the values are packed copies, only the keys would keep the buffer alive
			batch[i].Key = bytes.Clone(batch[i].Key)
		}
		return true
	}
	for i := range batch {
		if batch[i].Shared {
			batch[i].Value = bytes.Clone(batch[i].Value)
		}
	}
	return false
}
