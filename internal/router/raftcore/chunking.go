package raftcore

import "encoding/binary"

// A step is split into chunks, one per log entry. The first byte of an entry says whether it is the step's
// last chunk.
const (
	chunkMore byte = iota
	chunkLast
	chunkStub // never stored or sent: see Stub
)

// maxChunkBytes is the default size limit of a chunk. It bounds the size of messages.
const maxChunkBytes = 1 << 20

// splitStep splits a step into entry payloads, each with at most maxBytes bytes of the step.
func splitStep(step []byte, maxBytes int) (list [][]byte) {
	for len(step) > maxBytes {
		list = append(list, append([]byte{chunkMore}, step[:maxBytes]...))
		step = step[maxBytes:]
	}
	return append(list, append([]byte{chunkLast}, step...))
}

// stepAssembler reassembles steps from their chunks.
type stepAssembler struct{ partial []byte }

// addChunk appends a chunk. If it is the last one, addChunk returns the complete step.
func (w *stepAssembler) addChunk(chunk []byte) (step []byte, done bool) {
	w.partial = append(w.partial, chunk[1:]...)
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
