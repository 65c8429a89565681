package valuelog

import (
	"slices"

	"github.com/klauspost/compress/s2"
)

// A piece of the listing is compressed: keys are much alike, and so are versions and places. That
// takes a third off. Zstandard would take off a tenth more, in six times the time.

// pack appends entries as a piece.
func pack(dst, entries []byte) []byte {
	dst = slices.Grow(append(dst, byte(opPacked)), s2.MaxEncodedLen(len(entries)))
	packed := s2.Encode(dst[len(dst):cap(dst)], entries) // which has room for the result
	return dst[:len(dst)+len(packed)]
}

// unpack returns the entries of a piece. The first listing of a volume is too short to be packed.
func unpack(piece []byte) ([]byte, error) {
	if len(piece) == 0 || op(piece[0]) != opPacked {
		return piece, nil
	}
	return s2.Decode(nil, piece[1:])
}
