package tree

import "encoding/binary"

// Len returns the number of items in tree 0 of a collection's record. It needs no page.
func Len(value []byte) (n int) {
	if Of(value) == 0 {
		size, i := binary.Uvarint(value[1:])
		for leaf, at := value[1+i:][:size], 1; at < len(leaf); n++ {
			_, itemSize := decodeItem(leaf[at:])
			at += itemSize
		}
		return n
	}
	inserted, removed := countItems(value[headerSize:], 0)
	return decodeHeader(value).roots[0].count + inserted - removed
}
