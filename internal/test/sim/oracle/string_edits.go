package oracle

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strconv"
)

// The model of the commands that use a part of a string, on the keys that may have any type. Unlike
// collection_strings.go, it shares no code with the store. No index is negative, and no argument is empty.

// editsString reports whether applyToBytes runs the statement.
func (s *Statement) editsString() bool {
	return slices.Contains([]string{"append", "setrange", "setbit", "getrange", "getbit", "bitcount", "strlen"}, s.Argv[0])
}

// applyToBytes runs one of these commands.
func (ks *keyspace) applyToBytes(s *Statement, maxString int64) string {
	members, ok := ks.open(s.key(1), "string")
	if !ok {
		return replyWrongType
	}
	b, reply := editBytes([]byte(join(members)), s)
	if !s.Writes() {
		return reply
	}
	if int64(len(b)) > maxString {
		return replyError
	}
	ks.save(s.key(1), "string", []member{{name: string(b)}})
	return reply
}

// editBytes returns the new value and the reply.
func editBytes(b []byte, s *Statement) ([]byte, string) {
	switch s.Argv[0] {
	case "append":
		b = append(b, s.Argv[2]...)
	case "setrange":
		b = padBytes(b, s.number(2)+len(s.Argv[3]))
		copy(b[s.number(2):], s.Argv[3])
	case "getrange":
		from, to := span(s, len(b))
		return b, string(b[from:to])
	case "bitcount":
		count := 0
		for _, c := range b {
			count += bits.OnesCount8(c)
		}
		return b, strconv.Itoa(count)
	case "getbit", "setbit":
		at, mask := s.number(2)/8, byte(0x80)>>(s.number(2)%8)
		b = padBytes(b, at+1)
		old := formatBool(b[at]&mask != 0)
		b[at] &^= mask
		if s.Argv[0] == "setbit" && s.Argv[3] == "1" {
			b[at] |= mask
		}
		return b, old
	}
	return b, strconv.Itoa(len(b))
}

// joinPieces returns the string that a snapshot describes, in which each piece follows its offset.
func joinPieces(words []string) string {
	var b []byte
	for pair := range slices.Chunk(words, 2) {
		offset := binary.BigEndian.Uint32([]byte(pair[0]))
		b = append(padBytes(b, int(offset)), pair[1]...)
	}
	return string(b)
}

// padBytes extends b with zeros, if it is shorter than length.
func padBytes(b []byte, length int) []byte { return append(b, make([]byte, max(0, length-len(b)))...) }
