package command

import (
	"bytes"
	"iter"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

// Range describes a reply that has one element, or one pair, for each item in a range of ranks.
type Range struct {
	Kind           Kind // Array, Members, Map or Pairs
	Tree, From, To int  // the ranks are [From, To)
	Backward       bool
	// Add appends the element or the pair of an item. It may be called after the command has ended, so it
	// must not refer to the command's arguments or record.
	Add func(reply *Reply, it tree.Item)
	// Reorder, unless it is nil or returns nil, returns all items of the tree in the order that the ranks
	// refer to.
	Reorder func(c *tree.Collection) iter.Seq[tree.Item]
	// Filter, unless it is nil, selects the items that the ranks count. The range must be forward.
	Filter *Filter
	// Rows, unless it is nil, replaces the fields above but Kind, From and To. Each row is an Array.
	Rows func(c *tree.Collection, from, to int) iter.Seq[[][]byte]
	// Bytes is like Rows for the Kind Bulk, whose ranks are offsets. It may return only the start of the range.
	Bytes func(c *tree.Collection, from, to int) []byte
}

// Filter selects items of a Range. Reading continues where it has stopped, so slices that are read in order
// cost one pass over the tree.
type Filter struct {
	Keep func(tree.Item) bool // like Range.Add, it may outlive the command

	kept, rank int // so many items before this rank of the tree are selected
}

// items iterates over the selected items [from, to) of tree t.
func (f *Filter) items(c *tree.Collection, t, from, to int) iter.Seq[tree.Item] {
	return func(yield func(tree.Item) bool) {
		if from < f.kept {
			f.kept, f.rank = 0, 0
		}
		if from >= to {
			return
		}
		for it := range c.Items(t, f.rank, c.Len(t)) {
			if f.rank++; !f.Keep(it) {
				continue
			}
			if f.kept++; f.kept > from && (!yield(it) || f.kept == to) {
				return
			}
		}
	}
}

// Stream is a Range of a snapshot. The core sends it in slices, as fast as the client reads, without holding
// the key.
type Stream struct {
	Range
	Record []byte // the collection's record, immutable
}

// replyRange returns the reply for a range of the record's unchanged collection c. If the range is long and
// the command runs alone, the reply has a Stream in place of its elements.
func (r *Record) replyRange(c *tree.Collection, span Range, e *Env) Reply {
	span.From = min(max(span.From, 0), c.Len(span.Tree))
	span.To = max(min(span.To, c.Len(span.Tree)), span.From)
	n := span.To - span.From
	if e.MayStream && c.Paged() && c.EstimateBytes(span.Tree, n) > int64(e.Trees.Cache.StreamBytes) {
		return r.LookedUp(Reply{Kind: span.Kind, N: int64(n), Stream: &Stream{span, bytes.Clone(r.Value)}})
	}
	reply := span.Read(c, 0, n, e.tooLong)
	if e.tooLong(len(reply.Bytes)) {
		return ErrorReply(ErrReplyTooLarge)
	}
	return r.LookedUp(reply)
}

// Read returns the elements for up to count items of the range, after skipping some. It stops early once the
// reply is full.
func (s *Range) Read(c *tree.Collection, skip, count int, full func(bytes int) bool) Reply {
	reply := Reply{Kind: s.Kind}
	count = min(count, s.To-s.From-skip)
	if s.Bytes != nil {
		part := s.Bytes(c, s.From+skip, s.From+skip+count)
		return Reply{Kind: Bulk, N: int64(len(part)), Bytes: part}
	}
	if s.Rows != nil {
		return readRows(s.Rows(c, s.From+skip, s.From+skip+count), full)
	}
	items := c.Items(s.Tree, s.From+skip, s.From+skip+count)
	if s.Backward {
		items = c.Backward(s.Tree, s.To-skip-count, s.To-skip)
	}
	if s.Filter != nil {
		items = s.Filter.items(c, s.Tree, s.From+skip, s.From+skip+count)
	}
	if all := s.reordered(c); all != nil {
		items = slices.Values(all[s.From+skip:][:count])
	}
	for it := range items {
		if s.Add(&reply, it); full(len(reply.Bytes)) {
			break
		}
	}
	return reply
}

func readRows(rows iter.Seq[[][]byte], full func(bytes int) bool) Reply {
	reply, row := Reply{Kind: Array}, Reply{}
	for words := range rows {
		row = Reply{Kind: Array, Bytes: row.Bytes[:0]}
		for _, w := range words {
			row.addBulk(w)
		}
		if reply.Add(row); full(len(reply.Bytes)) {
			break
		}
	}
	return reply
}

// reordered returns the result of Reorder, or nil if there is none or if a lost page has shortened it.
func (s *Range) reordered(c *tree.Collection) []tree.Item {
	if s.Reorder == nil {
		return nil
	}
	if items := s.Reorder(c); items != nil {
		all := slices.AppendSeq(make([]tree.Item, 0, s.To), items)
		if s.Filter != nil {
			all = slices.DeleteFunc(all, func(it tree.Item) bool { return !s.Filter.Keep(it) })
		}
		if len(all) >= s.To {
			return all
		}
	}
	return nil
}

// rankRange converts a first and a last index, which count from the end if they are negative, to the ranks
// [from, to) of n items.
func rankRange(first, last int64, n int) (from, to int) {
	if first < 0 {
		first += int64(n)
	}
	if last < 0 {
		last += int64(n)
	}
	from = int(min(max(first, 0), int64(n)))
	return from, max(from, int(max(-1, min(last, int64(n)-1)))+1)
}
