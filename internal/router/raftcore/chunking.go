package raftcore

import "encoding/binary"

// An entry is a piece of a step. Its first byte says whether it is the last one.
const (
	pieceMore byte = iota
	pieceLast
	pieceStub // never stored or sent: see Stub
)

// pieceBytes is the longest piece. It bounds the size of messages.
const pieceBytes = 1 << 20

// pieces cuts a step.
func pieces(step []byte, longest int) (list [][]byte) {
	for len(step) > longest {
		list = append(list, append([]byte{pieceMore}, step[:longest]...))
		step = step[longest:]
	}
	return append(list, append([]byte{pieceLast}, step...))
}

// whole puts steps together again.
type whole struct{ held []byte }

// add gives the step whose last piece this is.
func (w *whole) add(piece []byte) (step []byte, done bool) {
	w.held = append(w.held, piece[1:]...)
	if piece[0] == pieceMore {
		return nil, false
	}
	step, w.held = w.held, nil
	return step, true
}

func (id ID) bytes() []byte { return binary.LittleEndian.AppendUint64(nil, uint64(id)) }

func idOf(b []byte) ID {
	if len(b) != 8 {
		return 0
	}
	return ID(binary.LittleEndian.Uint64(b))
}
