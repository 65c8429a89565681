//go:build linux

package main

import (
	"fmt"
	"path"
	"strings"

	"github.com/distributedstorage/ds/internal/test/bench/load"
)

// row is one kind of request, of all that are measured.
type row struct {
	command string
	value   int // bytes
	depth   int
}

func (r row) String() string { return fmt.Sprintf("%s/%d/P%d", r.command, r.value, r.depth) }

// sizes are the values' bytes. Each size has parties of its own, which begin empty.
var sizes = []int{100, 1024}

// rowsOf are the rows with values of a size that one of the patterns names. MIX, which reads and
// writes by turns, and EVAL, scripts that all change one key, are there only if their names are.
func rowsOf(size int, patterns string) (rows []row) {
	for _, depth := range []int{1, 16} {
		for _, command := range []string{"SET", "GET"} {
			if r := (row{command, size, depth}); chosen(patterns, r.String()) {
				rows = append(rows, r)
			}
		}
	}
	for _, r := range []row{{"MIX", size, 16}, {"EVAL", size, 1}} {
		if strings.Contains(patterns, r.command) && chosen(patterns, r.String()) {
			rows = append(rows, r)
		}
	}
	return rows
}

// chosen reports whether one of the patterns, with commas between them, is that of the name.
func chosen(patterns, name string) bool {
	for _, p := range strings.Split(patterns, ",") {
		if hit, _ := path.Match(p, name); hit {
			return true
		}
	}
	return false
}

func (r row) work(s *settings, confirm string) load.Work {
	return load.Work{Command: r.command, Value: r.value, Keys: s.keys, Skew: s.skew, Depth: r.depth, Then: confirm}
}
