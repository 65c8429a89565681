package command

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// The commands for collections that have lost pages with all replicas.
var (
	// Check implements DS CHECK. It replies with the number of members and the number of lost pages.
	Check = &Command{Name: "ds|check", Needs: Value, NoTouch: true, Run: onAnyCollection(check)}
	// Salvage implements DS SALVAGE. It replies with the number of members before and after.
	Salvage = &Command{Name: "ds|salvage", Needs: Value, NoTouch: true, Row: writer, Run: onAnyCollection(salvage)}
)

// onAnyCollection wraps a handler whose reply is the number of members followed by its result.
func onAnyCollection(handler func(r *Record, e *Env) int) func(*Record, *Args, *Env) Reply {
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
		return aggregateReply(Array, intReply(int64(members)), intReply(int64(handler(r, e))))
	}
}

func check(r *Record, e *Env) int { return e.Trees.CountLostPages(r.Value) }

// salvage replaces a damaged collection by a new one with the items that are left, and returns its length.
func salvage(r *Record, e *Env) int {
	if e.Trees.CountLostPages(r.Value) == 0 {
		return tree.Len(r.Value)
	}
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
