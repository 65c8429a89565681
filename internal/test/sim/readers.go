package sim

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Readers says how clients read large replies, whose memory the core lends until then. With the zero value they
// read each at once.
type Readers struct {
	PieceMillis int64 // the time that each piece of a reply takes
	Pieces      int64 // in which a reply is freed; 0 means 1

	// DelayedAt is when work last waited for memory while a reply was unread, in monotonic milliseconds.
	DelayedAt int64
}

// unreadPiece is a part of a large reply that its client has yet to read.
type unreadPiece struct {
	bytes  int64
	readAt int64 // in monotonic milliseconds
}

// lendReply schedules the reading of a large reply.
func (r *Router) lendReply(length int64) {
	readers := &r.w.Readers
	if readers.PieceMillis == 0 {
		r.freeBytes(length)
		return
	}
	at := r.w.now.Mono / 1e6
	for left := max(1, readers.Pieces); left > 0; left-- {
		at += readers.PieceMillis
		r.unread = append(r.unread, unreadPiece{length / left, at})
		length -= length / left
	}
}

// freeBytes queues the input which says that a piece of a reply has been sent.
func (r *Router) freeBytes(length int64) {
	in := step.Input{Kind: step.InFreed, Args: command.Args{N: length}}
	r.queue = append(r.queue, in)
}

// readPiece frees the unread piece with this index.
func (r *Router) readPiece(i int) {
	r.freeBytes(r.unread[i].bytes)
	r.unread = slices.Delete(r.unread, i, i+1)
}

func (r *Router) readDuePieces() {
	for i := len(r.unread) - 1; i >= 0; i-- {
		if r.unread[i].readAt <= r.w.now.Mono/1e6 {
			r.readPiece(i)
		}
	}
}

// noteReaderDelay is called after each step.
func (r *Router) noteReaderDelay() {
	if len(r.unread) > 0 && r.core != nil && r.core.AwaitsMemory() {
		r.w.Readers.DelayedAt = r.w.now.Mono / 1e6
	}
}

// ReadAllReplies makes the clients read their unread replies, and all later ones at once.
func (w *World) ReadAllReplies() {
	w.Readers.PieceMillis = 0
	for _, r := range w.routers() {
		for len(r.unread) > 0 {
			r.readPiece(0)
		}
	}
}
