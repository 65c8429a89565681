package command

import (
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
)

// Env is what a command may know besides the record and its arguments.
type Env struct {
	Now      int64 // Unix milliseconds, by the clock that records expire by
	Apart    int64 // how far the wall clock is ahead of Now, in milliseconds
	MaxValue int64 // the longest value, in bytes
	LFU      bool  // keys that are used least often are evicted first

	// Took is how long commands have run that can take long, in operations of a script. They add to it.
	Took int64
}

// In is the moment so many milliseconds from now. It is never 0, which would mean "no expiry".
func (e *Env) In(millis int64) int64 { return max(1, plus(e.Now, millis)) }

// fromWall converts a moment of the wall clock, as clients name them, to the clock of Now. It is
// never 0.
func (e *Env) fromWall(at int64) int64 { return max(1, plus(max(at, 0), -e.Apart)) }

// ToWall converts a moment to the wall clock, for an answer to a client. 0 stays 0: no expiry.
func (e *Env) ToWall(at int64) int64 {
	if at == 0 {
		return 0
	}
	return max(1, plus(at, e.Apart))
}

// plus adds without overflow: the result is at most the latest moment.
func plus(at, millis int64) int64 {
	if millis > 0 && at > math.MaxInt64-millis {
		return math.MaxInt64
	}
	return at + millis
}

// Record is a key's record as a command sees and changes it. Several commands may run on it one
// after the other. Each sees what those before it have changed.
type Record struct {
	Live   bool
	Writes int   // number of writes; a write of an equal value counts, and a delete of nothing
	Expiry int64 // by the clock of Env.Now; 0: never
	Length int   // of the value
	Value  []byte
	Buf    []byte // memory for new values, used again and again

	// Unread says that nobody has looked whether there is a record. Set it after Begin.
	Unread bool

	// Used is how the record is used, if somebody has looked.
	Used kv.Used

	// Found is the head of the record as it was read, before any command changed it.
	Found kv.Head

	own bool // Value lies in Buf and no answer refers to it, so it can be changed in place
}

// Begin sets r to the record that was read; h is nil if there is none, and value is nil if only the
// head was read.
func (r *Record) Begin(h *kv.Head, value []byte) {
	*r = Record{Buf: r.Buf}
	if h != nil {
		r.Live, r.Expiry, r.Length, r.Value, r.Found = true, h.Expiry, int(h.Length), value, *h
	}
}

// Fork returns the record as r is now, for commands whose work may be thrown away: r stays as it is.
func (r *Record) Fork() Record {
	f := *r
	f.Unread, f.Writes, f.Buf, f.own = r.Unread && r.Writes == 0, 0, nil, false
	return f
}

// put writes a value whose memory belongs to somebody else. If the expiry has passed already, the
// record is deleted.
func (r *Record) put(value []byte, expiry int64, e *Env) {
	r.Live, r.Value, r.Length, r.own = true, value, len(value), false
	r.end(expiry, e)
}

// end sets the expiry. If that has passed already, the record is deleted.
func (r *Record) end(at int64, e *Env) {
	if at != 0 && at <= e.Now {
		r.delete()
		return
	}
	r.Writes, r.Expiry = r.Writes+1, at
}

func (r *Record) delete() {
	r.Live, r.Writes, r.Value, r.Length, r.Expiry, r.own = false, r.Writes+1, nil, 0, 0, false
}

// edit returns the value in memory that may be changed. Its length is still that of the value, and
// its capacity is at least n bytes, so it can grow to n in place. Hand the changed value to keep.
func (r *Record) edit(n int) []byte {
	if r.own {
		return slices.Grow(r.Value, max(0, n-len(r.Value)))
	}
	return append(slices.Grow(r.Buf[:0], n), r.Value...)
}

// reach returns the value to be changed, at least n bytes long. What it gains is zeros.
func (r *Record) reach(n int) []byte {
	b, old := r.edit(max(n, len(r.Value))), len(r.Value)
	b = b[:max(n, old)]
	clear(b[old:])
	return b
}

// keep writes the changed value that came from edit. The expiry stays.
func (r *Record) keep(value []byte) {
	r.Live, r.Writes, r.own = true, r.Writes+1, true
	r.Value, r.Length, r.Buf = value, len(value), value
}

// lend answers with the value, or Nil if there is none. The answer shares the value's memory, so
// edit will make a copy from now on.
func (r *Record) lend() Reply {
	if !r.Live {
		return Reply{Kind: Nil, Misses: 1}
	}
	if r.own {
		r.own, r.Buf = false, nil
	}
	return Reply{Kind: Bulk, Hits: 1, Bytes: r.Value}
}

// replyInt answers with a number that says something about the record.
func (r *Record) replyInt(n int64) Reply {
	if r.Live {
		return Reply{Kind: Int, Hits: 1, N: n}
	}
	return Reply{Kind: Int, Misses: 1, N: n}
}

func number(n int64) Reply { return Reply{Kind: Int, N: n} }
