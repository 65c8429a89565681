package command

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// spanKind says how the ends of a range of a sorted set are given.
type spanKind uint8

const (
	rankSpan spanKind = iota
	scoreSpan
	lexSpan
)

// span is a parsed range of a sorted set.
type span struct {
	kind spanKind
	ends [2]spanEnd // the lower and the upper one
}

// spanEnd is an end of a span, as a position between two members.
type spanEnd struct {
	index int64  // rankSpan: counts from the end if it is negative
	key   []byte // the position is before this encoded score, or before this member
	last  bool   // lexSpan: the position is after all members
}

// parseSpan parses the two ends of a range. text is an error reply, or "".
func parseSpan(kind spanKind, lower, upper []byte) (s span, text string) {
	s.kind = kind
	for i, word := range [][]byte{lower, upper} {
		ok, end := false, &s.ends[i]
		switch kind {
		case rankSpan:
			end.index, ok = ParseInt(word)
			text = ErrNotInteger
		case scoreSpan:
			ok, text = end.parseScore(word, i == 1), "ERR min or max is not a float"
		case lexSpan:
			ok, text = end.parseLex(word, i == 1), "ERR min or max not valid string range item"
		}
		if !ok {
			return s, text
		}
	}
	return s, ""
}

func (end *spanEnd) parseScore(word []byte, upper bool) bool {
	score, exclusive, ok := parseScoreBound(word)
	bits := scoreBits(score)
	if exclusive != upper {
		bits++ // does not overflow, because the codes of NaN follow that of infinity
	}
	end.key = binary.BigEndian.AppendUint64(nil, bits)
	return ok
}

func (end *spanEnd) parseLex(word []byte, upper bool) bool {
	if sign := string(spec.CString(word)); sign == "-" || sign == "+" {
		end.last = sign == "+"
		return true
	}
	if len(word) == 0 || word[0] != '(' && word[0] != '[' {
		return false
	}
	if end.key = word[1:]; (word[0] == '(') != upper {
		end.key = slices.Concat(end.key, []byte{0}) // the next possible member
	}
	return true
}

// ranks returns the ranks [from, to) of the span in byScore.
func (s *span) ranks(c *tree.Collection) (from, to int) {
	switch s.kind {
	case rankSpan:
		return rankRange(s.ends[0].index, s.ends[1].index, c.Len(byScore))
	case scoreSpan:
		from, _, _ = c.Find(byScore, s.ends[0].key)
		to, _, _ = c.Find(byScore, s.ends[1].key)
	case lexSpan:
		from, to = s.ends[0].lexRank(c), s.ends[1].lexRank(c)
	}
	return from, max(from, to)
}

// lexRank returns the rank of the first member at or after the position. As in Redis, the result is
// unspecified unless the order of the members is that of their scores.
func (end *spanEnd) lexRank(c *tree.Collection) int {
	n := c.Len(byScore)
	if end.last {
		return n
	} else if len(end.key) == 0 {
		return 0
	}
	lowest, hasLowest := c.At(byScore, 0)
	highest, hasHighest := c.At(byScore, n-1)
	if !hasLowest || !hasHighest {
		return 0
	}
	if score := lowest.Key[:scoreSize]; bytes.HasPrefix(highest.Key, score) {
		rank, _, _ := c.Find(byScore, slices.Concat(score, end.key))
		return rank
	}
	return sort.Search(n, func(rank int) bool {
		it, ok := c.At(byScore, rank)
		return !ok || bytes.Compare(it.Key[scoreSize:], end.key) >= 0
	})
}
