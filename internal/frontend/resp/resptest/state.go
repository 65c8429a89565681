package resptest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Clone returns an independent copy of the core's keys and watches.
func (c *Core) Clone() *Core {
	d := *c
	d.body, d.partitions, d.touched = nil, maps.Clone(c.partitions), maps.Clone(c.touched)
	for pl, part := range d.partitions {
		d.partitions[pl] = maps.Clone(part)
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

// State returns a canonical description of the keys and watches. Two cores with the same state respond
// identically.
func (c *Core) State() string {
	var all []string
	for pl, part := range c.partitions {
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
