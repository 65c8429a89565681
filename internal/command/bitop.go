package command

import (
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/kv"
)

// BitOp combines values bitwise and stores the result in the first key.
var BitOp = register(Command{Name: "bitop", Event: "set", Differs: "also supports the operators DIFF, DIFF1, ANDOR and ONE of Redis 8.2.", Needs: Value, Parse: bitopArgs, RunAll: bitOp})

// The operators of BITOP, as indexes in bitOperatorNames. X is the first source, and Y the union of the others.
const (
	bitAnd = iota
	bitOr
	bitXor
	bitNot
	bitDiff  // X and not Y
	bitDiff1 // Y and not X
	bitAndOr // X and Y
	bitOne   // set in exactly one source
)

var bitOperatorNames = []string{"and", "or", "xor", "not", "diff", "diff1", "andor", "one"}

// singlesOutFirst reports whether an operator combines its first source with the union of the others.
func singlesOutFirst(op int64) bool { return op == bitDiff || op == bitDiff1 || op == bitAndOr }

func bitopArgs(_ *Command, argv [][]byte, a *Args) string {
	a.N = int64(slices.IndexFunc(bitOperatorNames, func(name string) bool { return EqualFold(argv[1], name) }))
	sources := len(argv) - 3
	switch {
	case a.N < 0:
		return ErrSyntax
	case a.N == bitNot && sources != 1:
		return "ERR BITOP NOT must be called with a single source key."
	case singlesOutFirst(a.N) && sources < 2:
		return "ERR BITOP " + strings.ToUpper(bitOperatorNames[a.N]) + " must be called with at least two source keys."
	}
	return ""
}

func bitOp(rs []*Record, as []Args, e *Env) Reply {
	to, sources := rs[0], rs[1:]
	var lookups Reply
	longest, anyPaged := 0, false
	for _, r := range sources {
		lookups = r.lookedUp(lookups)
		if !r.isString() {
			return wrongType.withLookups(lookups)
		}
		longest, anyPaged = max(longest, r.StringLength(e)), anyPaged || r.Type == kv.TypePagedString
	}
	buffers := 0
	if anyPaged { // the transaction has reserved memory only for the records
		buffers++
	}
	if as[0].N == bitOne { // for bitResult.repeated
		buffers++
	}
	e.reserveReply(buffers * longest)
	if longest > 0 {
		to.put(combineSources(as[0].N, sources, longest, e), 0, e)
	} else if to.Live {
		to.delete()
	}
	return intReply(int64(longest)).withLookups(lookups)
}

// combineSources returns the result of an operator. Sources that are shorter than length are padded with zeros.
func combineSources(op int64, sources []*Record, length int, e *Env) []byte {
	result := bitResult{out: make([]byte, length)}
	if op == bitOne {
		result.repeated = make([]byte, length)
	}
	switch {
	case op == bitNot:
		result.addSource(bitNot, sources[0], e)
	case singlesOutFirst(op):
		for _, r := range sources[1:] {
			result.addSource(bitOr, r, e)
		}
		result.addSource(op, sources[0], e)
	default:
		result.addSource(bitOr, sources[0], e)
		for _, r := range sources[1:] {
			result.addSource(op, r, e)
		}
	}
	return result.out
}

// bitResult is the result of BITOP for the sources so far.
type bitResult struct {
	out      []byte
	repeated []byte // for ONE: the bits that several sources have
}

// addSource combines the result with a source.
func (b *bitResult) addSource(op int64, r *Record, e *Env) {
	s := r.openString(e)
	length := min(s.Len(), len(b.out)) // the lengths can differ while pages are missing
	for offset, chunk := range s.chunks(0, length) {
		b.addChunk(op, offset, chunk)
	}
	if op == bitAnd || op == bitDiff || op == bitAndOr {
		clear(b.out[length:])
	}
}

func (b *bitResult) addChunk(op int64, offset int, chunk []byte) {
	out := b.out[offset:][:len(chunk)]
	for i, x := range chunk {
		switch op {
		case bitAnd, bitAndOr:
			out[i] &= x
		case bitOr:
			out[i] |= x
		case bitXor:
			out[i] ^= x
		case bitNot:
			out[i] = ^x
		case bitDiff:
			out[i] = x &^ out[i]
		case bitDiff1:
			out[i] &^= x
		case bitOne:
			b.repeated[offset+i] |= out[i] & x
			out[i] = (out[i] | x) &^ b.repeated[offset+i]
		}
	}
}
