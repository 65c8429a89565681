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
	n = decodeHeader(value).roots[0].count
	for log := value[headerSize:]; len(log) > 0; {
		what, i := binary.Uvarint(log)
		_, j := binary.Uvarint(log[i:])
		if log = log[i+j:]; what&1 != 0 {
			_, size := decodeItem(log)
			log = log[size:]
		}
		if what>>1&1 == 0 {
			n += int(what&1) - int(what>>2)
		}
	}
	return n
}
