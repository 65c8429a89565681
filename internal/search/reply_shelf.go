package search

import (
	"slices"

	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

const (
	// pieceBytes is the most that one slot of the shelf takes of a reply.
	pieceBytes = indexerlink.SliceBytes
	// The bytes that one request, and all of them together, may have on the shelf. The first is the spool's limit.
	maxShelvedReply, maxShelvedReplies = 1 << 30, 4 << 30
)

// stowed is a part of a reply, whose pieces are on the heap or on the shelf.
type stowed struct {
	pieces    [][]byte
	heapBytes int64
}

// stow keeps b on the heap if the shared memory has room for it beside the held bytes, or if the shelf has none. The
// caller accounts for the heap, and must call unstow.
func (r *request) stow(b []byte, held int64) stowed {
	onHeap := stowed{pieces: [][]byte{b}, heapBytes: int64(len(b))}
	if r.memory.fitsHalfShare(held + onHeap.heapBytes) {
		return onHeap
	}
	var s stowed
	for piece := range slices.Chunk(b, pieceBytes) {
		shelved := r.shelvePiece(piece)
		if shelved == nil {
			r.unstow(&s)
			return onHeap
		}
		s.pieces = append(s.pieces, shelved)
	}
	return s
}

// shelvePiece returns nil if the shelf or a limit has no room.
func (r *request) shelvePiece(piece []byte) []byte {
	size := int64(len(piece))
	if r.shelved+size > r.replies.shelfLimit || r.replies.shelved.Load()+size > maxShelvedReplies {
		return nil
	}
	shelved := r.shelf.Put(piece)
	r.countShelved(int64(len(shelved)))
	return shelved
}

// unstow frees s, and leaves it empty.
func (r *request) unstow(s *stowed) {
	for _, piece := range s.pieces {
		if r.shelf.Release(piece) {
			r.countShelved(-int64(len(piece)))
		}
	}
	*s = stowed{}
}

func (r *request) countShelved(bytes int64) {
	r.shelved += bytes
	r.replies.shelved.Add(bytes)
}
