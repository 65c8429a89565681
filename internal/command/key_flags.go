package command

import (
	"iter"
	"slices"
	"strings"
)

// addKeyOptions completes the metadata of the commands whose options name keys.
func addKeyOptions(all map[string]Metadata) {
	set := func(name string, storeKey func([][]byte) int, options ...KeyOption) {
		m := all[name]
		m.StoreKey, m.Options = storeKey, options
		all[name] = m
	}
	set("sort", sortDestination, KeyOption{}, KeyOption{})
	set("sort_ro", nil, KeyOption{})
	set("georadius", geoDestination(6), KeyOption{Keyword: "STORE", From: 6}, KeyOption{Keyword: "STOREDIST", From: 6})
	set("georadiusbymember", geoDestination(5), KeyOption{Keyword: "STORE", From: 5}, KeyOption{Keyword: "STOREDIST", From: 5})
	set("migrate", nil, KeyOption{Keyword: "KEYS", From: -2, Last: -1})
	migrate := all["migrate"]
	migrate.KeyRange = migratedKeys
	all["migrate"] = migrate
}

// KeyFlags yields the index of each key in argv, with the space-separated flags that say how the command uses
// it, such as "RW access update". argv must satisfy the arity.
func (a *Metadata) KeyFlags(name string, argv [][]byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		spec := resolveVariableFlags(name, a.Spec, argv)
		for at := range a.KeyIndexes(argv) {
			// There is one specification for each key, and the last applies to all remaining keys.
			flags, others, more := strings.Cut(spec, "|")
			if a.StoreKey != nil {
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
