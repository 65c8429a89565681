package command

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands for collections that have lost pages with all replicas. The members of a paged string,
// a document or a Bloom filter are its pieces.
var (
	// Check implements DS CHECK. It replies with the number of members and the number of lost pages.
	Check = &Command{Name: "ds|check", Needs: Value, NoTouch: true, Run: onAnyCollection(check)}
	// Salvage implements DS SALVAGE. It replies with the number of members before and after. For a damaged
	// string, document or filter, it adds a text that says what has become of the key.
	Salvage = &Command{Name: "ds|salvage", Needs: Value, NoTouch: true, Row: writer, Run: onAnyCollection(salvage)}
)

// onAnyCollection wraps a handler whose reply is the number of members followed by its results.
func onAnyCollection(handler func(r *Record, e *Env) (n int, note string)) func(*Record, *Args, *Env) Reply {
	return func(r *Record, a *Args, e *Env) Reply {
		switch {
		case !r.Live:
			return Reply{Kind: Nil}
		case r.Type == kv.TypeString:
			return wrongType
		}
		r.beginEvents(a)
		e.Trees.CloseAll()
		members := tree.Len(r.Value)
		n, note := handler(r, e)
		reply := aggregateReply(Array, intReply(int64(members)), intReply(int64(n)))
		if note != "" {
			reply.add(bulkReply(note))
		}
		return reply
	}
}

func check(r *Record, e *Env) (int, string) { return e.Trees.CountLostPages(r.Value), "" }

// salvage replaces a damaged value by a new one with the items that are left, and returns their number.
func salvage(r *Record, e *Env) (saved int, note string) {
	switch {
	case e.Trees.CountLostPages(r.Value) == 0:
		return tree.Len(r.Value), ""
	case r.Type == kv.TypeJSON:
		return salvageDocument(r, e)
	case r.Type == kv.TypePagedString:
		return salvageString(r, e)
	case r.Type == kv.TypeBloom:
		return salvageFilter(r, e)
	}
	return salvageCollection(r, e), ""
}

const nothingSalvaged = "nothing was left, so the key is deleted"

// salvageDocument turns the key into a list of the intact stretches of its text. A document that lacks a
// part is not valid, and any repair would give applications data that no client wrote.
func salvageDocument(r *Record, e *Env) (saved int, note string) {
	damaged, parts := e.Trees.OpenDamaged(r.Value), e.newCollection()
	var part []byte
	for rank := range damaged.Len(0) + 1 { // the rank past the end completes the last part
		piece, intact := damaged.At(0, rank)
		if intact {
			part = append(part, piece.Value...)
			saved++
		} else if len(part) > 0 {
			parts.Insert(0, parts.Len(0), tree.Item{Value: part})
			part = nil
		}
	}
	if saved == 0 {
		r.delete()
		return 0, nothingSalvaged
	}
	r.putCollection(kv.TypeList, parts)
	return saved, fmt.Sprintf("the key is now a list of the intact parts of the document's text (%d): read them with LRANGE", parts.Len(0))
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
		length = pieceOffset(piece) + len(piece.Value)
		if rank == kept.Len(0) {
			intactUntil = length
		}
		kept.Insert(0, kept.Len(0), piece)
	}
	if kept.Len(0) == 0 {
		r.delete()
		return 0, nothingSalvaged
	}
	r.putCollection(r.Type, kept)
	return kept.Len(0), fmt.Sprintf("the first %d bytes are intact; lost bytes after them are zero, and any after byte %d are cut off", intactUntil, length)
}

func salvageCollection(r *Record, e *Env) int {
	if r.Type == kv.TypeStream {
		saved := salvageStream(e.Trees.OpenDamaged(r.Value), e)
		r.putCollection(r.Type, saved)
		return saved.Len(entryTree)
	}
	saved := copyCollection(e.Trees.OpenDamaged(r.Value), e)
	if r.Type == kv.TypeSortedSet { // a member is saved if either tree has it
		for t := range tree.Trees {
			mirror(saved, t, 0, saved.Len(t), e, insertIfAbsent)
		}
	}
	if saved.Len(0) == 0 {
		r.delete()
	} else if r.fieldTimes.First != 0 {
		h := hash{r: r, c: saved, e: e, now: r.fieldClock(e)}
		h.rebuildIndex()
		r.opened = kv.TypeHash
		h.save("")
	} else {
		r.putCollection(r.Type, saved)
	}
	return saved.Len(0)
}

func insertIfAbsent(c *tree.Collection, t int, it tree.Item) {
	if rank, _, found := c.Find(t, it.Key); !found {
		c.Insert(t, rank, it)
	}
}
