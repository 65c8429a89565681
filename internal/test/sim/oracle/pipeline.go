package oracle

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// mustFollow reports whether c can take effect only after p, an earlier call of its pipeline. That is so if p
// has succeeded. If a crash has left both without a reply, it is so only if they name a common key.
func (c *MultiKeyCall) mustFollow(p *MultiKeyCall) bool {
	return !p.NoEffect && (!p.Unknown || p.Crashed && c.Crashed && shareKey(&p.In, &c.In))
}

// namedKeys returns the statements of a request, of which only the keys are meaningful.
func namedKeys(in *step.Input) []step.Statement {
	if in.Op != step.OpCommand {
		return in.Statements
	}
	p := step.Statement{Keys: [][]byte{in.Key}}
	p.DBs = append(p.DBs, in.DB)
	return []step.Statement{p}
}

func shareKey(a, b *step.Input) bool {
	for _, p := range namedKeys(a) {
		for _, q := range namedKeys(b) {
			for i := range p.Keys {
				for j := range q.Keys {
					if p.DBs[i] == q.DBs[j] && bytes.Equal(p.Keys[i], q.Keys[j]) {
						return true
					}
				}
			}
		}
	}
	return false
}

// orderPipelines fills s.follows and s.precedes. s.calls must be in its final order.
func (s *multiKeySearch) orderPipelines() {
	s.follows, s.precedes = make([][]int, len(s.calls)), make([]bool, len(s.calls))
	for i, c := range s.calls {
		for _, p := range c.After {
			if c.mustFollow(p) {
				at := slices.Index(s.calls, p)
				s.follows[i], s.precedes[at] = append(s.follows[i], at), true
			}
		}
	}
}

// awaitsPipeline reports whether call i must follow one that has not taken effect yet.
func (s *multiKeySearch) awaitsPipeline(i int) bool {
	return slices.ContainsFunc(s.follows[i], func(p int) bool { return s.done[p] == 0 })
}
