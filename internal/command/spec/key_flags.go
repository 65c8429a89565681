package spec

import (
	"iter"
	"slices"
	"strings"
)

// KeyFlags yields the index of each key in argv, with the space-separated flags that say how the command uses
// it, such as "RW access update". argv must satisfy the arity.
func (r *Row) KeyFlags(argv [][]byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		spec := resolveVariableFlags(r.Name, r.KeySpecs, argv)
		for at := range r.KeyIndexes(argv) {
			// There is one specification for each key, and the last applies to all remaining keys.
			flags, others, more := strings.Cut(spec, "|")
			if r.StoreKey != nil {
				spec = spec[strings.LastIndexByte(spec, '|')+1:]
			} else if more {
				spec = others
			}
			if !yield(at, flags) {
				return
			}
		}
	}
}

// resolveVariableFlags returns the flags of a command whose use of its key depends on its options, and spec
// for any other.
func resolveVariableFlags(name, spec string, argv [][]byte) string {
	switch {
	case name == "set" && !containsOption(argv[3:], "get", "ifeq", "ifne", "ifdeq", "ifdne"):
		return "OW update"
	case name == "bitfield" && !containsOption(argv[2:], "set", "incrby"):
		return "RO access"
	case name == "delex" && len(argv) > 2, name == "migrate":
		return "RW access delete"
	case name == "delex":
		return "RM delete"
	}
	return strings.TrimSuffix(spec, " variable_flags")
}

func containsOption(args [][]byte, words ...string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool {
		return slices.ContainsFunc(words, func(word string) bool { return EqualFold(arg, word) })
	})
}

// MayCreate reports whether the command may create a key for which KeyFlags yields these flags.
func (r *Row) MayCreate(flags string) bool {
	return strings.HasPrefix(flags, "OW") || strings.Contains(flags, "insert") || r.Is(DenyOOM) && strings.Contains(flags, "update")
}
