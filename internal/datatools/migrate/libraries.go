package migrate

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// libraries has the source code of function libraries, by name.
type libraries map[string]string

// libraryInterval is how often the source's libraries are compared with those that were copied. They have no
// invalidation messages, and a replica's commands on them could not be repeated safely.
const libraryInterval = 2 * time.Second

// readLibraries returns nil if the server has no functions, or refuses to list them.
func readLibraries(c *respclient.Conn) (libraries, error) {
	r, err := c.Ask("FUNCTION", "LIST", "WITHCODE")
	if err != nil || r.IsError() {
		return nil, err
	}
	all := libraries{}
	for _, library := range r.Items {
		all[library.Field("library_name").Text] = library.Field("library_code").Text
	}
	return all, nil
}

// readLibraries returns the libraries of all primaries, or nil if they are not to be copied.
func (s *source) readLibraries(store *storeFacts) (libraries, error) {
	if store.stringsOnly {
		return nil, nil
	}
	all := libraries{}
	for _, n := range s.nodes {
		found, err := readLibraries(n.Conn)
		if found == nil {
			return nil, err
		}
		maps.Copy(all, found)
	}
	return all, nil
}

// compareLibraries returns the libraries of both sides. Those of the source are nil if they are unknown.
func compareLibraries(s *source, store *target) (inSource, inStore libraries, err error) {
	if inSource, err = s.readLibraries(&store.m.store); inSource != nil {
		err = store.retry(func(bool) (err error) {
			inStore, err = readLibraries(store.conn)
			return err
		})
	}
	return inSource, inStore, err
}

// differingNames returns the names of the libraries that only one side has, or that differ.
func (l libraries) differingNames(other libraries) (names []string) {
	for _, side := range []libraries{l, other} {
		for name := range side {
			if l[name] != other[name] {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// libraryCopy is the state of copying the libraries.
type libraryCopy struct {
	copied   libraries         // as last read from the source
	refusals map[string]string // by name
	readAt   time.Time
}

// copyLibraries loads the libraries that have changed in the source, and deletes those that it has deleted.
func (s *session) copyLibraries(store *target, force bool) error {
	l := &s.libraries
	if !force && time.Since(l.readAt) < libraryInterval {
		return nil
	}
	current, err := s.source.readLibraries(&s.store)
	if l.readAt = time.Now(); current == nil {
		return err
	}
	refusals := map[string]string{}
	maps.Copy(refusals, l.refusals)
	// A function may have moved to a library that comes earlier, so refused ones are tried again.
	names := current.differingNames(l.copied)
	for before := len(names) + 1; len(names) < before; {
		before = len(names)
		if names, err = store.writeLibraries(current, names, refusals); err != nil {
			return err
		}
	}
	for _, name := range names {
		s.cfg.Note(refusals[name])
	}
	l.copied, l.refusals = current, refusals
	return nil
}

// writeLibraries loads the named libraries, or deletes those that current lacks. It updates refusals, and
// returns the names of the refused ones.
func (t *target) writeLibraries(current libraries, names []string, refusals map[string]string) (refused []string, _ error) {
	for _, name := range names {
		words := []string{"FUNCTION", "LOAD", "REPLACE", current[name]}
		if current[name] == "" {
			words = []string{"FUNCTION", "DELETE", name}
		}
		r, err := t.ask(words...)
		if err != nil {
			return nil, err
		}
		if delete(refusals, name); r.IsError() && current[name] != "" {
			refusals[name] = fmt.Sprintf("the store refuses the function library %q: %.200s", name, r.Text)
			refused = append(refused, name)
		}
	}
	return refused, nil
}
