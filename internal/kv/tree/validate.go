package tree

import (
	"encoding/binary"
	"math"
)

// The other functions of this package trust their input. These check the encoding of records and pages that come from
// outside the store. They do not check that the pages fit their record, or the items their type.

// pageKeyBytes is the length of Page.Key.
const pageKeyBytes = 16

// IsPageKey reports whether key is the result of Page.Key.
func IsPageKey(key []byte) bool {
	return len(key) == pageKeyBytes && DecodePage(key).Tree.isWritten() && DecodePage(key).ID.isWritten()
}

func (id ID) isWritten() bool { return id != 0 && id&unwritten == 0 }

// IsRecord reports whether value is the record of a small or paged collection.
func IsRecord(value []byte) bool {
	switch {
	case len(value) == 0:
		return false
	case value[0] == formatSmall:
		return areLeaves(value[1:])
	case value[0] != formatPaged || len(value) < headerSize:
		return false
	}
	h := decodeHeader(value)
	var counts [Trees]int
	for t, root := range h.roots {
		if root.count > 0 && !root.id.isWritten() {
			return false
		}
		counts[t] = root.count
	}
	return h.tree.isWritten() && isLog(value[headerSize:], counts)
}

func areLeaves(b []byte) bool {
	for t := 0; t < Trees && len(b) > 0; t++ {
		size, rest, ok := cutNumber(b)
		if !ok || size > len(rest) || size > 0 && (rest[0] != 0 || !IsPage(rest[:size])) {
			return false
		}
		b = rest[size:]
	}
	return len(b) == 0
}

// IsPage reports whether page is an encoded node.
func IsPage(page []byte) bool {
	if len(page) == 0 {
		return false
	}
	isLeaf, items := page[0] == 0, page[1:]
	if !isLeaf && len(items) == 0 {
		return false
	}
	for len(items) > 0 {
		value, rest, ok := cutItem(items)
		if !ok || !isLeaf && !isChild(value) {
			return false
		}
		items = rest
	}
	return true
}

// isChild reports whether value belongs to an item of an inner node.
func isChild(value []byte) bool {
	n := len(value) - refSize
	if n < 0 {
		return false
	}
	return decodeRef(value[n:]).id.isWritten() && isLog(value[:n], [Trees]int{math.MaxInt / 2})
}

// isLog reports whether log has splices whose ranks exist in trees of the given lengths.
func isLog(log []byte, counts [Trees]int) bool {
	for len(log) > 0 {
		what, rest, hasWhat := cutNumber(log)
		rank, rest, hasRank := cutNumber(rest)
		var s splice
		s.setNumbers(what, rank)
		ok := hasWhat && hasRank && s.remove <= counts[s.tree]-s.rank
		if ok && s.inserts {
			_, rest, ok = cutItem(rest)
			ok = ok && s.offset <= maxPatchOffset
		}
		if !ok {
			return false
		}
		counts[s.tree] += s.growth()
		log = rest
	}
	return true
}

func cutItem(b []byte) (value, rest []byte, ok bool) {
	keyBytes, b, hasKey := cutNumber(b)
	valueBytes, b, hasValue := cutNumber(b)
	if !hasKey || !hasValue || valueBytes > len(b)-keyBytes {
		return nil, nil, false
	}
	return b[keyBytes:][:valueBytes], b[keyBytes+valueBytes:], true
}

func cutNumber(b []byte) (n int, rest []byte, ok bool) {
	number, size := binary.Uvarint(b)
	if size <= 0 || number > math.MaxInt {
		return 0, nil, false
	}
	return int(number), b[size:], true
}
