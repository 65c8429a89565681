package spec

import (
	"iter"
	"math"
	"strings"
)

// LastKey returns the index of the last key that First, Last and Step describe, given n arguments.
func (r *Row) LastKey(n int) int {
	if r.Last < 0 {
		return n + r.Last
	}
	return r.Last
}

// CountedKeys returns the indexes [from, to) of the keys that follow numkeys or STREAMS. The range is
// empty if the command has no such argument, or if it is invalid. argv must satisfy the arity.
func (r *Row) CountedKeys(argv [][]byte) (from, to int) {
	if r.ReadsStreams() {
		return streamKeys(argv)
	}
	if r.NumKeys == 0 {
		return 0, 0
	}
	from = r.NumKeys + 1
	n, ok := ParseInt(argv[r.NumKeys])
	if !ok || n < 0 || n > int64((len(argv)-from)/r.CountedStep()) {
		return from, from
	}
	return from, from + int(n)*r.CountedStep()
}

// CountedStep returns the distance between the keys that follow numkeys.
func (r *Row) CountedStep() int {
	if r.CountsPairs {
		return 2
	}
	return 1
}

// KeyIndexes yields the index of each key in argv, in ascending order. argv must satisfy the arity.
func (r *Row) KeyIndexes(argv [][]byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		from, to := r.First, r.LastKey(len(argv))+1
		if r.KeyRange != nil {
			from, to = r.KeyRange(argv)
		}
		for i := from; i > 0 && i < to; i += r.Step {
			if !yield(i) {
				return
			}
		}
		for i, to := r.CountedKeys(argv); i < to; i += r.CountedStep() {
			if !yield(i) {
				return
			}
		}
		if r.StoreKey != nil {
			if i := r.StoreKey(argv); i > 0 {
				yield(i)
			}
		}
	}
}

// CheckNumKeys returns the error reply for an invalid numkeys argument, or "". Redis has four wordings.
func (r *Row) CheckNumKeys(argv [][]byte) string {
	n, ok := ParseInt(argv[r.NumKeys])
	following := int64(len(argv) - r.NumKeys - 1)
	pops := strings.HasSuffix(r.Name, "mpop")
	switch {
	case r.CountsPairs && (!ok || n < 1 || n > math.MaxInt32):
		return "ERR invalid numkeys value"
	case r.CountsPairs && 2*n > following:
		return "ERR wrong number of key-value pairs"
	case (pops || r.Name == "sintercard") && (!ok || n < 1):
		return "ERR numkeys should be greater than 0"
	case !ok:
		return ErrNotInteger
	case n < 1:
		return "ERR at least 1 input key is needed for '" + r.Name + "' command"
	case n > following && r.Name == "sintercard":
		return "ERR Number of keys can't be greater than number of args"
	case n > following, pops && n == following: // a direction follows the keys of a pop
		return ErrSyntax
	}
	return ""
}
