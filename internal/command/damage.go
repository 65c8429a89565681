package command

import (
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
		reply := AggregateReply(Array, IntReply(int64(members)), IntReply(int64(n)))
		if note != "" {
			reply.Add(BulkReply(note))
		}
		return reply
	}
}

func check(r *Record, e *Env) (int, string) { return e.Trees.CountLostPages(r.Value), "" }

// salvage replaces a damaged value by a new one with the items that are left, and returns their number.
func salvage(r *Record, e *Env) (saved int, note string) {
	if e.Trees.CountLostPages(r.Value) == 0 {
		return tree.Len(r.Value), ""
	}
	return dataTypes[r.Type].Salvage(r, e)
}
