package command

import (
	"maps"
	"slices"
	"strings"
)

// About is what COMMAND INFO and COMMAND DOCS tell of a command. The checks of arguments and the
// search for keys follow it too.
type About struct {
	Arity int    // number of arguments, the name included; negative: at least so many
	Flags string // words, separated by spaces
	First int    // index of the first key; 0: no keys
	Last  int    // index of the last key; negative: counted from the end
	Step  int    // distance from one key to the next

	// Spec has the flags of the keys as words, with | between the keys. Notes is a remark on them.
	Spec, Notes                       string
	ACL, Tips                         string // words
	Since, Group, Summary, Complexity string

	Args []Arg
}

// Arg is an argument in the syntax of a command.
type Arg struct {
	Name  string
	Type  string // "oneof" and "block" have parts, a "pure-token" is only its token
	Token string // the word before it
	Flags string // words: optional, multiple, multiple_token
	Key   int    // of the type "key": the number of its specification
	Of    []Arg  // its parts
}

// Has reports whether the argument has one of the flags.
func (a *Arg) Has(flag string) bool { return hasWord(a.Flags, flag) }

// Describe gives what is known about a command, or a subcommand by a name like "client|list". What
// a real Redis tells is in redis.go, the rest in extensions.go.
func Describe(name string) About {
	if a, ok := redis[name]; ok {
		return a
	}
	return beyond[name]
}

// Fits reports whether the command takes n arguments, its name included. None fits one that is not known.
func (a *About) Fits(n int) bool {
	if a.Arity < 0 {
		return n >= -a.Arity
	}
	return n == a.Arity
}

// LastKey is the index of the last key if there are n arguments.
func (a *About) LastKey(n int) int {
	if a.Last < 0 {
		return n + a.Last
	}
	return a.Last
}

// Syntax shows the arguments as Redis' documentation does: key value [NX|XX].
func (a *About) Syntax() string { return syntax(a.Args, " ") }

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
		text += " [" + strings.TrimPrefix(text, a.repeated()) + " ...]"
	}
	if a.Has("optional") {
		return "[" + text + "]"
	}
	return text
}

// repeated is the beginning of the argument that stands there once only.
func (a *Arg) repeated() string {
	if a.Token == "" || a.Has("multiple_token") {
		return ""
	}
	return a.Token + " "
}

// Names are all commands and subcommands, in alphabetical order.
func Names() []string { return names }

// Parts are the subcommands of a command.
func Parts(name string) []string { return parts[name] }

var names, parts = func() (names []string, parts map[string][]string) {
	names = slices.Sorted(maps.Keys(redis))
	names = slices.Compact(slices.Sorted(slices.Values(append(names, slices.Collect(maps.Keys(beyond))...))))
	parts = map[string][]string{}
	for _, name := range names {
		if parent, _, is := strings.Cut(name, "|"); is {
			parts[parent] = append(parts[parent], name)
		}
	}
	return names, parts
}()
