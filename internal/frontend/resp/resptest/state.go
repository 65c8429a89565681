package resptest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Clone returns a core with the same keys. What is asked of one of the two does not change the other.
func (c *Core) Clone() *Core {
	d := *c
	d.body, d.parts, d.touched = nil, maps.Clone(c.parts), maps.Clone(c.touched)
	for pl, part := range d.parts {
		d.parts[pl] = maps.Clone(part)
	}
	d.watched = maps.Clone(c.watched)
	for conn, places := range d.watched {
		places = maps.Clone(places)
		for pl, keys := range places {
			places[pl] = maps.Clone(keys)
		}
		d.watched[conn] = places
	}
	return &d
}

// State shows all that the next answers depend on. Two cores with the same state answer alike.
func (c *Core) State() string {
	var all []string
	for pl, part := range c.parts {
		for key, e := range part {
			all = append(all, fmt.Sprintf("%d %q %q %d", pl.db, key, e.value, e.expiry))
		}
	}
	for conn, places := range c.watched {
		for pl, keys := range places {
			for key := range keys {
				all = append(all, fmt.Sprintf("%d watches %d %q %v", conn, pl.db, key, c.touched[conn]))
			}
		}
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}
