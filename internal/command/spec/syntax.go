package spec

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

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
func (a *Arg) Has(flag string) bool { return slices.Contains(strings.Fields(a.Flags), flag) }

// Syntax formats the arguments in the notation of Redis' documentation: key value [NX|XX].
func (r *Row) Syntax() string { return syntax(r.Args, " ") }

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

// argPattern matches an argument in commands.txt: token, name, type, key specification, marks and bracket.
var argPattern = regexp.MustCompile(`^(?:(.+)=)?(\w[\w:/-]*)(?:<([a-z-]+)>)?(?:#(\d))?(\??\+{0,2})([({]?)$`)

var argMarks = strings.NewReplacer("?", "optional ", "++", "multiple multiple_token", "+", "multiple")

// parseSyntax parses the arguments up to the word closing, or up to the end if that is "".
func parseSyntax(words []string, closing string) (args []Arg, rest []string, ok bool) {
	for len(words) > 0 {
		m := argPattern.FindStringSubmatch(words[0])
		if m == nil {
			return args, words[1:], words[0] == closing
		}
		a := Arg{Token: m[1], Name: m[2], Type: m[3], Flags: strings.TrimSpace(argMarks.Replace(m[5]))}
		a.Key, _ = strconv.Atoi(cmp.Or(m[4], "0"))
		switch words, ok = words[1:], true; {
		case m[6] == "(":
			a.Type = "oneof"
			a.Of, words, ok = parseSyntax(words, ")")
		case m[6] == "{":
			a.Type = "block"
			a.Of, words, ok = parseSyntax(words, "}")
		case a.Type != "":
		case a.Name == strings.ToUpper(a.Name):
			a.Type, a.Token, a.Name = "pure-token", a.Name, strings.ToLower(a.Name)
		case a.Name == "key":
			a.Type = "key"
		default:
			a.Type = "string"
		}
		if args = append(args, a); !ok {
			return nil, nil, false
		}
	}
	return args, nil, closing == ""
}
