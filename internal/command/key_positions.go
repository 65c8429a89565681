package command

import (
	"iter"
	"math"
	"strings"
)

// LastKey returns the index of the last key that First, Last and Step describe, given n arguments.
func (a *Metadata) LastKey(n int) int {
	if a.Last < 0 {
		return n + a.Last
	}
	return a.Last
}

// CountedKeys returns the indexes [from, to) of the keys that follow numkeys or STREAMS. The range is
// empty if the command has no such argument, or if it is invalid. argv must satisfy the arity.
func (a *Metadata) CountedKeys(argv [][]byte) (from, to int) {
	if a.ReadsStreams() {
		return streamKeys(argv)
	}
	if a.NumKeys == 0 {
		return 0, 0
	}
	from = a.NumKeys + 1
	n, ok := ParseInt(argv[a.NumKeys])
	if !ok || n < 0 || n > int64((len(argv)-from)/a.CountedStep()) {
		return from, from
	}
	return from, from + int(n)*a.CountedStep()
}

// CountedStep returns the distance between the keys that follow numkeys.
func (a *Metadata) CountedStep() int { return 1 + int(BoolToInt(a.CountsPairs)) }

// KeyIndexes yields the index of each key in argv, in ascending order. argv must satisfy the arity.
func (a *Metadata) KeyIndexes(argv [][]byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		from, to := a.First, a.LastKey(len(argv))+1
		if a.KeyRange != nil {
			from, to = a.KeyRange(argv)
		}
		for i := from; i > 0 && i < to; i += a.Step {
			if !yield(i) {
				return
			}
		}
		for i, to := a.CountedKeys(argv); i < to; i += a.CountedStep() {
			if !yield(i) {
				return
			}
		}
		if a.StoreKey != nil {
			if i := a.StoreKey(argv); i > 0 {
				yield(i)
			}
		}
	}
}

// checkNumKeys returns the error reply for an invalid numkeys argument, or "". Redis has four wordings.
func (c *Command) checkNumKeys(argv [][]byte) string {
	n, ok := ParseInt(argv[c.NumKeys])
	following := int64(len(argv) - c.NumKeys - 1)
	pops := strings.HasSuffix(c.Name, "mpop")
	switch {
	case c.CountsPairs && (!ok || n < 1 || n > math.MaxInt32):
		return "ERR invalid numkeys value"
	case c.CountsPairs && 2*n > following:
		return "ERR wrong number of key-value pairs"
	case (pops || c.Name == "sintercard") && (!ok || n < 1):
		return "ERR numkeys should be greater than 0"
	case !ok:
		return ErrNotInteger
	case n < 1:
		return "ERR at least 1 input key is needed for '" + c.Name + "' command"
	case n > following && c.Name == "sintercard":
		return "ERR Number of keys can't be greater than number of args"
	case n > following, pops && n == following: // a direction follows the keys of a pop
		return ErrSyntax
	}
	return ""
}
