package oracle

import (
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
)

// This file prunes the search by producers. A value that a pending reply shows must exist once the last
// call that can produce it has taken effect. That reply may end much later. A search that noticed the
// missing value only then would first try every order of the calls in between.

// countProducers finds the calls that may produce each observed value, and reports whether every value has
// one.
func (s *search) countProducers() bool {
	s.produces, s.producers = make([][]string, len(s.calls)), map[string]int32{}
	for i, c := range s.calls {
		switch c.In.Cmd {
		case command.Set:
			if s.waiting[c.text] > 0 {
				s.produces[i] = []string{c.text}
			}
		case command.Append, command.IncrBy:
			for value := range s.waiting {
				if c.mayProduce(value) {
					s.produces[i] = append(s.produces[i], value)
				}
			}
		}
		s.adjustProducers(int32(i), +1)
	}
	return len(s.producers) == len(s.waiting)
}

// mayProduce reports whether an APPEND or INCRBY may result in a value.
func (c *Call) mayProduce(value string) bool {
	if c.In.Cmd == command.Append {
		return strings.HasSuffix(value, c.text)
	}
	_, err := strconv.ParseInt(value, 10, 64)
	return err == nil
}

// adjustProducers adds a call to the counts of the producers that have not taken effect (+1), or removes it
// (-1).
func (s *search) adjustProducers(i int32, by int32) {
	for _, value := range s.produces[i] {
		s.producers[value] += by
	}
}

// missesObservedValue reports whether a call is the last producer of a value that a pending reply shows,
// and produces a different one.
func (s *search) missesObservedValue(next *cell, i int32) bool {
	for _, value := range s.produces[i] {
		if s.producers[value] == 1 && s.waiting[value] > 0 && !(next.live && next.value == value) {
			return true
		}
	}
	return false
}
