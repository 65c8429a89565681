package raftcore

import (
	"bytes"
	"encoding/binary"
)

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

// Proposal passes the chunks of a step to add, in order. It reuses their buffer, so add must copy each one.
type Proposal func(add func(chunk []byte))

// NewProposal returns a step of at most size bytes, whose chunks each have at most maxBytes bytes of it. encode passes
// the step to write, piece by piece.
func NewProposal(size, maxBytes int, encode func(write func([]byte))) Proposal {
	return func(add func([]byte)) {
		chunk := append(make([]byte, 0, 1+min(size, maxBytes)), chunkMore)
		encode(func(piece []byte) {
			for len(chunk)+len(piece) > 1+maxBytes {
				room := 1 + maxBytes - len(chunk)
				add(append(chunk, piece[:room]...))
				chunk, piece = chunk[:1], piece[room:]
			}
			chunk = append(chunk, piece...)
		})
		chunk[0] = chunkLast
		add(chunk)
	}
}

// SplitStep is NewProposal for a step in one piece.
func SplitStep(step []byte, maxBytes int) Proposal {
	return NewProposal(len(step), maxBytes, func(write func([]byte)) { write(step) })
}

// Collect returns copies of the chunks.
func (p Proposal) Collect() (c Chunks) {
	p(func(chunk []byte) { c = append(c, bytes.Clone(chunk)) })
	return c
}

// Chunks is a step as the payloads of consecutive log entries.
type Chunks [][]byte

// Size returns the length of the step in bytes.
func (c Chunks) Size() (n int) {
	for _, chunk := range c {
		n += len(chunk) - 1
	}
	return n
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
