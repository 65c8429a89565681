package acl

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// maxCommands exceeds the number of rows in spec.All.
const maxCommands = 1024

// commandSet is a bit set of commands and subcommands, by their spec.Row.Index. So a rule for a category costs no
// more than one for a command.
type commandSet [maxCommands / 64]uint64

// has reports whether the set contains a command. It contains no internal command, whose row has no name.
func (s *commandSet) has(row *spec.Row) bool {
	return row.Name != "" && s[row.Index/64]&(1<<(row.Index%64)) != 0
}

// add adds a command with its subcommands.
func (s *commandSet) add(row *spec.Row) {
	s[row.Index/64] |= 1 << (row.Index % 64)
	for _, sub := range row.Subcommands {
		s.add(sub)
	}
}

func (s commandSet) with(o commandSet) commandSet {
	for i := range s {
		s[i] |= o[i]
	}
	return s
}

func (s commandSet) without(o commandSet) commandSet {
	for i := range s {
		s[i] &^= o[i]
	}
	return s
}

// expandTarget returns the commands that a rule's command or category covers, including subcommands.
func expandTarget(target string) (covered commandSet) {
	if category, is := strings.CutPrefix(target, "@"); is {
		return categoryCommands[category]
	}
	if row := spec.Named(target); row != nil {
		covered.add(row)
	}
	return covered
}

// categoryCommands maps each category to its commands. As in Redis, a command includes its subcommands.
var categoryCommands = func() map[string]commandSet {
	m := map[string]commandSet{}
	for _, row := range spec.All() {
		for _, category := range append([]string{"all"}, row.Categories...) {
			set := m[category]
			set.add(row)
			m[category] = set
		}
	}
	return m
}()
