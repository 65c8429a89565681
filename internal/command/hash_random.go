package command

import (
	"bytes"
	"iter"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

func hrandField(r *Record, args [][]byte, e *Env) Reply {
	if len(args) == 0 {
		return readingHash(randomField)(r, args, e)
	}
	count, withValues, text := parseRandomArgs(args, "withvalues")
	if text != "" {
		return ErrorReply(text)
	}
	h, ok := r.openHash(e)
	if !ok {
		return r.LookedUp(wrongType)
	}
	if repeatsTooOften(h.c, count) {
		return r.LookedUp(ErrorReply(ErrReplyTooLarge))
	}
	all := h.all(Array, addMember)
	if withValues {
		all.Kind, all.Add = Pairs, addFieldAndValue
	}
	if count < int64(all.To) {
		return r.LookedUp(e.replyItems(all.Kind, h.randomItems(all.To, count), all.Add))
	}
	return r.replyRange(h.c, all, e)
}

func randomField(h hash, _ [][]byte) Reply {
	for item := range h.randomItems(h.len(), -1) {
		return Reply{Kind: Bulk, Bytes: bytes.Clone(memberOf(item.Key))}
	}
	return Reply{Kind: Nil}
}

// maxDrawsPerField is the ratio of stored to unexpired fields up to which random fields are found by drawing
// again after an expired one.
const maxDrawsPerField = 64

// randomItems is like the function randomItems, for the unexpired fields, of which there are live.
func (h *hash) randomItems(live int, count int64) iter.Seq[tree.Item] {
	switch stored := h.c.Len(0); {
	case live == stored:
		return randomItems(h.c, count, h.e)
	case live*maxDrawsPerField >= stored && count <= int64(live/2):
		return h.drawItems(count)
	}
	var ranks []int // of the unexpired fields
	rank := 0
	for it := range h.c.Items(0, 0, h.c.Len(0)) {
		if f := decodeField(it.Value); !f.expiredAt(h.now) {
			ranks = append(ranks, rank)
		}
		rank++
	}
	return pickItems(h.c, len(ranks), count, h.e, func(i int) int { return ranks[i] })
}

// drawItems samples by rejection. count must be negative, or at most half of the unexpired fields.
func (h *hash) drawItems(count int64) iter.Seq[tree.Item] {
	return func(yield func(tree.Item) bool) {
		drawn := map[int]bool{}
		for left := max(count, -count); left > 0; {
			rank := h.e.random(h.c.Len(0))
			it, ok := h.c.At(0, rank)
			if f := decodeField(it.Value); f.expiredAt(h.now) || drawn[rank] {
				continue
			}
			if left--; ok && !yield(it) {
				return
			}
			if count > 0 {
				drawn[rank] = true
			}
		}
	}
}
