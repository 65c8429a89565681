package command

import (
	"bytes"
	"cmp"
	"container/heap"
	"iter"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

// mergeItems yields the items of tree 0 of all collections in the order of their keys, each with the index of
// its collection. Items with equal keys come in the order of the collections, which must not change.
func mergeItems(collections []*tree.Collection) iter.Seq2[int, tree.Item] {
	return func(yield func(int, tree.Item) bool) {
		var cursors mergeHeap
		for i, c := range collections {
			if cursor := (&mergeCursor{index: i, c: c}); cursor.advance() {
				cursors = append(cursors, cursor)
			}
		}
		for heap.Init(&cursors); len(cursors) > 0 && yield(cursors[0].index, cursors[0].item); {
			if cursors[0].advance() {
				heap.Fix(&cursors, 0)
			} else {
				heap.Pop(&cursors)
			}
		}
	}
}

// mergeCursor is a position in one collection of a merge.
type mergeCursor struct {
	index int
	c     *tree.Collection
	item  tree.Item
	next  int // rank after that of item
}

// advance moves to the next item, and reports whether there is one. Unlike At, Items reads ahead.
func (m *mergeCursor) advance() bool {
	for item := range m.c.Items(0, m.next, m.c.Len(0)) {
		m.item, m.next = item, m.next+1
		return true
	}
	return false
}

// mergeHeap implements heap.Interface, with the lowest key on top.
type mergeHeap []*mergeCursor

func (h mergeHeap) Len() int      { return len(h) }
func (h mergeHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *mergeHeap) Push(c any)   { *h = append(*h, c.(*mergeCursor)) }

func (h mergeHeap) Less(i, j int) bool {
	return cmp.Or(bytes.Compare(h[i].item.Key, h[j].item.Key), h[i].index-h[j].index) < 0
}

func (h *mergeHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
