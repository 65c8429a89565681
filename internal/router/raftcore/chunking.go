package raftcore

import "encoding/binary"

// A step is split into chunks, one per log entry. The first byte of an entry says whether it is the step's
// last chunk.
const (
	chunkMore byte = iota
	chunkLast
	chunkStub // never stored or sent: see Stub
)

// MaxChunkBytes is the size limit of a chunk. It bounds the size of messages. The connections and Pebble reuse their
// buffers for entries of this size, but would allocate several for each entry of a megabyte.
const MaxChunkBytes = 128 << 10

// Chunks is a step as the payloads of consecutive log entries. The driver splits and joins steps, because
// the state machine would miss heartbeats while it copies a large one.
type Chunks [][]byte

// SplitStep copies a step into chunks, each with at most maxBytes bytes of it.
func SplitStep(step []byte, maxBytes int) (c Chunks) {
	for len(step) > maxBytes {
		c = append(c, append([]byte{chunkMore}, step[:maxBytes]...))
		step = step[maxBytes:]
	}
	return append(c, append([]byte{chunkLast}, step...))
}

// Size returns the length of the step in bytes.
func (c Chunks) Size() (n int) {
	for _, chunk := range c {
		n += len(chunk) - 1
	}
	return n
}

// Single returns a step of one chunk without copying it, and nil for any other step.
func (c Chunks) Single() []byte {
	if len(c) != 1 {
		return nil
	}
	return c[0][1:]
}

// Join returns a copy of the step, with capacity for spare more bytes.
func (c Chunks) Join(spare int) []byte {
	step := make([]byte, 0, c.Size()+spare)
	for _, chunk := range c {
		step = append(step, chunk[1:]...)
	}
	return step
}

// stepAssembler collects the chunks of a step.
type stepAssembler struct{ partial Chunks }

// addChunk appends a chunk. If it is the last one, addChunk returns the complete step.
func (w *stepAssembler) addChunk(chunk []byte) (step Chunks, done bool) {
	w.partial = append(w.partial, chunk)
	if chunk[0] == chunkMore {
		return nil, false
	}
	step, w.partial = w.partial, nil
	return step, true
}

func (id ID) bytes() []byte { return binary.LittleEndian.AppendUint64(nil, uint64(id)) }

func decodeID(b []byte) ID {
	if len(b) != 8 {
		return 0
	}
	return ID(binary.LittleEndian.Uint64(b))
}
