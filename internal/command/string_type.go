package command

import (
	"bytes"
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

func init() { RegisterType(kv.TypePagedString, DataType{Salvage: salvageString}) }

// snapshotString is TakeSnapshot for a paged string. Each member is the key and the value of a piece. The reply ends
// with the string's length.
func (r *Record) snapshotString(e *Env) Reply {
	p := r.openString(e).pieces
	all := Range{Kind: Map, To: p.c.Len(0), Add: func(reply *Reply, it tree.Item) {
		reply.addBulk(it.Key)
		reply.addBulk(it.Value)
	}}
	expiry := r.replyExpiry(e.ToWall(r.Expiry))
	reply := AggregateReply(Array, BulkReply("paged-string"), IntReply(int64(all.To)), expiry, IntReply(int64(p.len())))
	reply.Stream = &Stream{all, bytes.Clone(r.Value)}
	return reply
}

// salvageString keeps each intact byte at its offset.
func salvageString(r *Record, e *Env) (saved int, note string) {
	damaged, kept := e.Trees.OpenDamaged(r.Value), e.newCollection()
	intactUntil, length := 0, 0 // bytes
	for rank := range damaged.Len(0) {
		piece, intact := damaged.At(0, rank)
		if !intact {
			continue
		}
		length = PieceOffset(piece) + len(piece.Value)
		if rank == kept.Len(0) {
			intactUntil = length
		}
		kept.Insert(0, kept.Len(0), piece)
	}
	if kept.Len(0) == 0 {
		r.Delete()
		return 0, "nothing was left, so the key is deleted"
	}
	r.PutCollection(r.Type, kept)
	return kept.Len(0), fmt.Sprintf("the first %d bytes are intact; lost bytes after them are zero, and any after byte %d are cut off", intactUntil, length)
}
