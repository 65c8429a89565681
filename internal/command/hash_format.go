package command

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/distributedstorage/ds/internal/kv/tree"
)

// This file defines how a hash is stored. It is a disk format.
//
// Tree 0 has an item for each field. Its key is hashedKey(field), and its value is
//
//	header (uvarint) | the field's value
//
// The header is position<<1. Its lowest bit is reserved for field expiry, and is zero: if it is set, an
// expiry will follow the header.
//
// Redis returns the fields of a small hash (a listpack) in the order of their insertion, and applications
// rely on that. So a new hash is ordered: each field has a position, and tree 1 has an item with an empty
// key, whose value is the next position (uvarint). When a hash outgrows Redis' limits for a listpack, it
// loses that item for good, and positions mean nothing from then on. The other keys of tree 1 are reserved
// for an index of fields by expiry.

// splitFieldValue decodes the value of a field's item.
func splitFieldValue(b []byte) (position uint64, value []byte) {
	header, n := binary.Uvarint(b)
	return header >> 1, b[max(n, 0):]
}

func fieldValue(b []byte) []byte {
	_, value := splitFieldValue(b)
	return value
}

// findField returns the value of a field.
func findField(c *tree.Collection, field []byte) (value []byte, found bool) {
	_, b, found := c.Find(0, hashedKey(field))
	return fieldValue(b), found
}

// nextPosition returns the position of the next new field, if the hash is ordered.
func nextPosition(c *tree.Collection) (next uint64, ordered bool) {
	if c.Len(1) == 0 {
		return 0, false
	}
	_, b, ordered := c.Find(1, nil)
	next, _ = binary.Uvarint(b)
	return next, ordered
}

// putFields writes alternating fields and values, and returns the number of new fields.
func putFields(c *tree.Collection, pairs [][]byte, e *Env) int64 {
	before := c.Len(0)
	first, wasOrdered := nextPosition(c)
	next, ordered := first, (wasOrdered || before == 0) && len(pairs) <= 2*maxListpackFields
	for i := range inTreeOrder(pairs, 2, e) {
		field, value := pairs[i], pairs[i+1]
		ordered = ordered && max(len(field), len(value)) <= maxListpackValue
		key := hashedKey(field)
		rank, old, found := c.Find(0, key)
		position, _ := splitFieldValue(old)
		if !found {
			position = 0
			if ordered {
				position, next = next, next+1
			}
		}
		b := append(binary.AppendUvarint(make([]byte, 0, 2+len(value)), position<<1), value...)
		if found {
			c.Replace(0, rank, tree.Item{Key: key, Value: b})
		} else {
			c.Insert(0, rank, tree.Item{Key: key, Value: b})
		}
	}
	switch ordered = ordered && c.Len(0) <= maxListpackFields; {
	case ordered && !wasOrdered:
		c.Insert(1, 0, tree.Item{Value: binary.AppendUvarint(nil, next)})
	case ordered && next != first:
		c.Replace(1, 0, tree.Item{Value: binary.AppendUvarint(nil, next)})
	case !ordered && wasOrdered:
		c.Remove(1, 0, 1)
	}
	return int64(c.Len(0) - before)
}

// orderedFields returns the items of an ordered hash in the order of their insertion, and nil for any other.
func orderedFields(c *tree.Collection) iter.Seq[tree.Item] {
	if _, ordered := nextPosition(c); !ordered {
		return nil
	}
	items := slices.AppendSeq(make([]tree.Item, 0, c.Len(0)), c.Items(0, 0, c.Len(0)))
	slices.SortFunc(items, func(a, b tree.Item) int {
		x, _ := splitFieldValue(a.Value)
		y, _ := splitFieldValue(b.Value)
		return cmp.Compare(x, y)
	})
	return slices.Values(items)
}
