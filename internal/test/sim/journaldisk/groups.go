package journaldisk

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/rows"
)

// The checks look at the two rows of a key's hint. This file derives those rows from group rows.

func isGroupRow(key string) bool { return key[0] == rows.GroupRows }

// ungroup returns the separate rows of the hints that the group rows among all have. Their values point into
// the group rows.
func ungroup(all map[string][]byte) map[string][]byte {
	var keys []string
	for key := range all {
		if isGroupRow(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	separate := map[string][]byte{}
	visit := rows.Ungroup(func(key, value []byte) error {
		_, hasOwnRow := all[string(key)]
		if _, seen := separate[string(key)]; seen || hasOwnRow {
			return fmt.Errorf("journaldisk: two rows have the hint %q", key)
		}
		separate[string(key)] = value
		return nil
	})
	for _, key := range keys {
		must(visit([]byte(key), all[key]))
	}
	return separate
}

// Groups follows the group rows that one core writes. The zero value has none.
type Groups struct{ rows, separate map[string][]byte }

// Ungroup returns a step's operations, with those on group rows replaced by their effect on separate rows.
func (g *Groups) Ungroup(ops []Op) []Op {
	if !slices.ContainsFunc(ops, func(op Op) bool { return isGroupRow(op.Key) }) {
		return ops
	}
	if g.rows == nil {
		g.rows = map[string][]byte{}
	}
	var result []Op
	written := map[string]bool{}
	for _, op := range ops {
		switch {
		case !isGroupRow(op.Key):
			result = append(result, op)
			written[op.Key] = !op.Delete
		case op.Delete:
			delete(g.rows, op.Key)
		default:
			g.rows[op.Key] = op.Value
		}
	}
	before, after := g.separate, ungroup(g.rows)
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if _, stays := after[key]; !stays && !written[key] {
			result = append(result, Op{Delete: true, Key: key})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(after)) {
		if old, had := before[key]; !had || !bytes.Equal(old, after[key]) {
			result = append(result, Op{Key: key, Value: after[key]})
		}
	}
	g.separate = after
	return result
}

// Hints iterates over the hints that the group rows have, in any order.
func (g *Groups) Hints() iter.Seq[rows.Row] {
	return func(yield func(rows.Row) bool) {
		for key, value := range g.separate {
			if key[0] == rows.RowHint && !yield(rows.ReadRow([]byte(key), value)) {
				return
			}
		}
	}
}

// corrupt returns the operation that flips a bit of a row, or of the part of a group row that stands for it.
func (m *model) corrupt(key string) Op {
	if value, found := m.rows[key]; found {
		return Op{Key: key, Value: flipBit(value)}
	}
	copied := map[string][]byte{}
	for name, value := range m.rows {
		copied[name] = bytes.Clone(value)
	}
	ungroup(copied)[key][0] ^= 1
	for name, value := range copied {
		if !bytes.Equal(value, m.rows[name]) {
			return Op{Key: name, Value: value}
		}
	}
	panic("journaldisk: no row has changed")
}
