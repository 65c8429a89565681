package command

import (
	"maps"
	"slices"
	"strings"
)

// Metadata describes a command for COMMAND INFO and COMMAND DOCS. It also drives arity checks and key
// extraction.
type Metadata struct {
	Arity int    // number of arguments, including the name; if negative, the negated minimum
	Flags string // space-separated
	First int    // index of the first key; 0: no keys
	Last  int    // index of the last key; negative: counted from the end
	Step  int    // distance from one key to the next
	// NumKeys is the index of the numkeys argument, which counts the keys that follow it; 0 if there is
	// none. These keys come after those of First, Last and Step.
	NumKeys int
	// CountsPairs means that a value follows each of those keys.
	CountsPairs bool
	// StoreKey returns the index of the destination that an option such as STORE names, or 0. It is nil if
	// the command has no such option.
	StoreKey func(argv [][]byte) int
	// KeyRange returns the indexes [from, to) of all keys, if First, Last and Step describe only a default.
	KeyRange func(argv [][]byte) (from, to int)
	// Options describes the key specifications after the first, if options name their keys.
	Options []KeyOption
	// StreamsFrom is the first index at which the word STREAMS may precede keys and their IDs; 0 if none.
	StreamsFrom int

	Spec      string // flags of each key specification: space-separated, with | between specifications
	ACL, Tips string // space-separated ACL categories and command tips

	Since, Group string
	Summary      string // see summaries.go

	Args []Arg
}

// KeyOption tells clients where to find a key: after Keyword, which is at the index From or later. An empty
// Keyword means that they must ask COMMAND GETKEYS.
type KeyOption struct {
	Keyword string
	From    int // if negative, the search goes backward from the end
	Last    int // 0 for one key, -1 for all remaining arguments
}

// Arg is an argument in the syntax of a command.
type Arg struct {
	Name  string
	Type  string // "oneof" and "block" have nested arguments; a "pure-token" consists only of its token
	Token string // keyword that precedes the argument
	Flags string // space-separated: optional, multiple, multiple_token
	Key   int    // for type "key": index of its key specification
	Of    []Arg  // nested arguments
}

// Has reports whether the argument has the flag.
func (a *Arg) Has(flag string) bool { return hasWord(a.Flags, flag) }

// Describe returns the metadata of a command, or of a subcommand such as "client|list". It returns the zero
// value for an unknown name.
func Describe(name string) Metadata { return metadata[name] }

// metadata merges the generated tables with extensions.go and summaries.go.
var metadata = func() map[string]Metadata {
	all := maps.Clone(extensions)
	maps.Copy(all, redis)
	maps.Copy(all, redisCollections)
	maps.Copy(all, fieldExpiryCommands)
	hscan := all["hscan"] // Redis 7.4 has added an option
	hscan.Args = append(hscan.Args, Arg{Name: "novalues", Type: "pure-token", Token: "NOVALUES", Flags: "optional"})
	all["hscan"] = hscan
	for _, name := range []string{"zrank", "zrevrank"} { // Redis 7.2 has added an option
		m := all[name]
		m.Arity, m.Args = -3, append(m.Args, Arg{Name: "withscore", Type: "pure-token", Token: "WITHSCORE", Flags: "optional"})
		all[name] = m
	}
	addKeyOptions(all)
	for name, from := range map[string]int{"xread": 1, "xreadgroup": 4} {
		m := all[name]
		m.StreamsFrom = from
		all[name] = m
	}
	for name, m := range all {
		m.Summary = summaryOf(name)
		all[name] = m
	}
	return all
}()

// AcceptsArgCount reports whether n arguments, including the name, satisfy the arity. It is false for an
// unknown command.
func (a *Metadata) AcceptsArgCount(n int) bool {
	if a.Arity < 0 {
		return n >= -a.Arity
	}
	return n == a.Arity
}

// OnCollection reports whether the command belongs to a type of collection. SORT belongs to several.
func (a *Metadata) OnCollection() bool {
	return a.Group == "geo" || a.Group == "generic" && hasWord(a.ACL, "sortedset") ||
		a.Group == "list" || a.Group == "hash" || a.Group == "set" || a.Group == "sorted-set" || a.Group == "stream"
}

// Syntax formats the arguments in the notation of Redis' documentation: key value [NX|XX].
func (a *Metadata) Syntax() string { return syntax(a.Args, " ") }

func syntax(args []Arg, between string) string {
	text := ""
	for i := range args {
		if i > 0 {
			text += between
		}
		text += args[i].syntax()
	}
	return text
}

func (a *Arg) syntax() string {
	text := a.Name
	switch a.Type {
	case "pure-token":
		text = ""
	case "oneof":
		text = syntax(a.Of, "|")
	case "block":
		text = syntax(a.Of, " ")
	}
	text = strings.TrimSpace(a.Token + " " + text)
	switch {
	case !a.Has("multiple"):
	case strings.Contains(text, "|"):
		text = "(" + text + ") ..."
	default:
		text += " [" + strings.TrimPrefix(text, a.onceOnlyPrefix()) + " ...]"
	}
	if a.Has("optional") {
		return "[" + text + "]"
	}
	return text
}

// onceOnlyPrefix returns the leading token of a repeatable argument if the token itself is not repeated.
func (a *Arg) onceOnlyPrefix() string {
	if a.Token == "" || a.Has("multiple_token") {
		return ""
	}
	return a.Token + " "
}

// Names returns the names of all commands and subcommands, sorted.
func Names() []string { return names }

// Subcommands returns the full names of a command's subcommands.
func Subcommands(name string) []string { return subcommands[name] }

var names, subcommands = func() (names []string, parts map[string][]string) {
	names = slices.Sorted(maps.Keys(metadata))
	parts = map[string][]string{}
	for _, name := range names {
		if parent, _, is := strings.Cut(name, "|"); is {
			parts[parent] = append(parts[parent], name)
		}
	}
	return names, parts
}()
