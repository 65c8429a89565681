package oracle

import (
	"bytes"
	"slices"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

// This file merges unobserved values. A value that no reply shows, even with more appended, is equivalent
// to any other such value: replies reveal only that it exists, that it is not an integer and, after an
// APPEND, its length. A search that distinguished them would try every order of writes whose order cannot
// be observed.

// placeholderByte fills the placeholder for such a value. Clients never write it.
const placeholderByte = "\x00"

var longPlaceholder = strings.Repeat(placeholderByte, 64<<10)

// placeholder returns the placeholder for an unobserved value of n bytes.
func placeholder(n int) string {
	if n <= len(longPlaceholder) {
		return longPlaceholder[:n]
	}
	return strings.Repeat(placeholderByte, n)
}

func (s *cell) isPlaceholder() bool { return strings.HasPrefix(s.value, placeholderByte) }

// maskUnobserved replaces an unobserved value in the state after a call with a placeholder.
func (s *search) maskUnobserved(state *cell, by *Call) {
	if !state.live || !state.isPlaceholder() && !(by.unread && strings.HasSuffix(state.value, by.text)) {
		return
	}
	n := 1
	if s.appends > 0 {
		n = len(state.value)
	}
	state.value = placeholder(n)
}

// isUnobserved reports whether no reply shows the value that the call writes, and appending it cannot
// result in an integer.
func (h *History) isUnobserved(c *Call) bool {
	return bytes.ContainsFunc(c.In.Value, func(r rune) bool { return (r < '0' || r > '9') && r != '-' && r != '+' }) && !h.isObserved(c)
}

// lengthMatters reports whether replies may distinguish unobserved values by their length.
func (h *History) lengthMatters(calls []*Call) bool {
	total := 0
	for _, c := range calls {
		if total += len(c.text); !c.Unknown && c.In.Cmd == command.Append {
			return true
		}
	}
	return total > h.MaxValue
}

// writeClass is an equivalence class of unobserved writes with an unknown outcome. Writes with the same
// precondition, and the same length if that matters, are interchangeable.
type writeClass struct {
	op    *command.Command
	flags command.Flag
	size  int
}

// laneOfUnread returns the lane of such a write's class. Once all lanes are used, the write keeps its lane.
func (c *Call) laneOfUnread(sized bool, kinds *[]writeClass) int {
	kind := writeClass{op: c.In.Cmd, flags: c.In.Flags}
	if kind.flags&command.GetOld != 0 { // the model treats it as unconditional
		kind.flags &^= command.GetOld | command.NX | command.XX
	}
	if sized {
		kind.size = len(c.text)
	}
	if kind.op != command.Append && kind.op != command.Set || kind.flags&^(command.NX|command.XX) != 0 {
		return c.lane
	}
	at := slices.Index(*kinds, kind)
	if at < 0 {
		if at = len(*kinds); laneUnread+at >= lanes {
			return c.lane
		}
		*kinds = append(*kinds, kind)
	}
	return laneUnread + at
}
