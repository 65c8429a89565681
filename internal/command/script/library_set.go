package script

import (
	"maps"
	"slices"
	"strings"
)

// Libraries is a set of libraries. It is immutable: a change returns a new set, so a failed one has no
// effect. The zero value is the empty set.
type Libraries struct {
	byName    map[string]*Library
	functions map[string]*Script // by lower-case name
}

// maxLibraryBytes limits the total size of the libraries, and thus the time in which a router loads them.
const maxLibraryBytes = 4 << 20

const errLibrariesFull = "ERR function libraries are limited to 4 MiB in total; remove some with FUNCTION DELETE"

// size returns the bytes for which a library counts: one for each byte of source and each operation of its
// program, and at least 1 KiB.
func (l *Library) size() int { return max(len(l.Source)+int(l.steps), 1<<10) }

// Find returns the function with this name, in any letter case, or nil.
func (s Libraries) Find(function string) *Script { return s.functions[strings.ToLower(function)] }

// Has reports whether the set has a library with this name.
func (s Libraries) Has(name string) bool { return s.byName[name] != nil }

// Named returns the library with this name, or nil.
func (s Libraries) Named(name string) *Library { return s.byName[name] }

// Count returns the numbers of libraries and functions.
func (s Libraries) Count() (libraries, functions int) { return len(s.byName), len(s.functions) }

// Sorted returns the libraries, ordered by name.
func (s Libraries) Sorted() []*Library {
	return slices.SortedFunc(maps.Values(s.byName), func(a, b *Library) int { return strings.Compare(a.Name, b.Name) })
}

// With returns the set with these libraries, in place of any that have their names. text is an error reply,
// or "".
func (s Libraries) With(added ...*Library) (next Libraries, text string) {
	next = Libraries{byName: map[string]*Library{}, functions: map[string]*Script{}}
	maps.Copy(next.byName, s.byName)
	maps.Copy(next.functions, s.functions)
	for _, l := range added {
		next.remove(l.Name)
	}
	for _, l := range added {
		if text := next.add(l); text != "" {
			return s, text
		}
	}
	size := 0
	for _, l := range next.byName {
		size += l.size()
	}
	if size > maxLibraryBytes {
		return s, errLibrariesFull
	}
	return next, ""
}

// Without returns the set without the library of this name.
func (s Libraries) Without(name string) Libraries {
	next := Libraries{byName: maps.Clone(s.byName), functions: maps.Clone(s.functions)}
	next.remove(name)
	return next
}

// add adds a library to a set that is not shared yet. It returns an error reply, or "".
func (s Libraries) add(l *Library) string {
	if s.Has(l.Name) {
		return "ERR Library " + l.Name + " already exists"
	}
	for _, f := range l.Functions {
		if s.Find(f.Name) != nil {
			return "ERR Function " + f.Name + " already exists"
		}
	}
	s.byName[l.Name] = l
	for _, f := range l.Functions {
		s.functions[strings.ToLower(f.Name)] = f.script
	}
	return ""
}

// remove removes a library from a set that is not shared yet.
func (s Libraries) remove(name string) {
	if l := s.byName[name]; l != nil {
		delete(s.byName, name)
		for _, f := range l.Functions {
			delete(s.functions, strings.ToLower(f.Name))
		}
	}
}
