package spec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	_ "embed" // for commands.txt
)

//go:embed commands.txt
var tableText string

var rows, byName = parseTable(tableText)

// All returns the rows of all commands and subcommands, ordered by Index. They must not be modified.
func All() []*Row { return rows }

// Named returns the row with a lower-case name such as "get" or "client|list", or nil.
func Named(name string) *Row { return byName[name] }

// MaxName exceeds the length of every command name.
const MaxName = 32

// Lookup returns the row of the command or subcommand that argv names, ignoring case, or nil. It does not
// allocate.
func Lookup(argv [][]byte) *Row {
	var buf [2*MaxName + 1]byte
	var row *Row
	n := 0
	for i, word := range argv {
		if len(word) > MaxName {
			return nil
		}
		if i > 0 {
			buf[n] = '|'
			n++
		}
		for _, c := range word {
			if c == '|' {
				return nil
			}
			buf[n] = Lower(c)
			n++
		}
		if row = byName[string(buf[:n])]; row == nil || len(row.Subcommands) == 0 {
			break
		}
	}
	return row
}

// parseTable panics if the text is malformed, because it is part of the program.
func parseTable(text string) (list []*Row, named map[string]*Row) {
	named = map[string]*Row{}
	group := ""
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			group = strings.Trim(line, "[]")
		default:
			r := &Row{Index: len(list), Group: group}
			if !r.parse(line) || named[r.Name] != nil {
				panic("commands.txt: malformed or repeated row: " + line)
			}
			list, named[r.Name] = append(list, r), r
		}
	}
	for _, r := range list {
		if parent, _, ok := strings.Cut(r.Name, "|"); ok {
			named[parent].Subcommands = append(named[parent].Subcommands, r)
		}
	}
	return list, named
}

func (r *Row) parse(line string) (ok bool) {
	columns := strings.Split(line, " |")
	if _, err := fmt.Sscan(columns[0], &r.Name, &r.Arity, &r.Since); err != nil || len(columns) != 6 {
		return false
	}
	r.KeySpecs, r.Summary = strings.ReplaceAll(strings.TrimSpace(columns[3]), ", ", "|"), strings.TrimSpace(columns[5])
	r.Args, _, ok = parseSyntax(strings.Fields(columns[4]), "")
	return ok && r.Summary != "" && r.parseFlags(columns[1]) && r.parseKeyPositions(columns[2])
}

func (r *Row) parseFlags(column string) (ok bool) {
	for word := range strings.FieldsSeq(column) {
		switch bit := slices.Index(flagNames, word); {
		case bit >= 0:
			r.Flags |= 1 << bit
		case word[0] == '@':
			r.Categories = append(r.Categories, word[1:])
		case word[0] == '+':
			r.Tips = append(r.Tips, word[1:])
		default:
			return false
		}
	}
	return true
}

func (r *Row) parseKeyPositions(column string) (ok bool) {
	for word := range strings.FieldsSeq(column) {
		var err error
		switch name, value, _ := strings.Cut(word, "="); {
		case name == "range":
			_, err = fmt.Sscanf(value, "%d,%d,%d", &r.First, &r.Last, &r.Step)
		case name == "numkeys", name == "numpairs":
			r.NumKeys, err = strconv.Atoi(value)
			r.CountsPairs = name == "numpairs"
		case name == "streams":
			r.StreamsFrom, err = strconv.Atoi(value)
		case name != "options" || !r.setKeyOptions(value):
			return false
		}
		if err != nil {
			return false
		}
	}
	return true
}
