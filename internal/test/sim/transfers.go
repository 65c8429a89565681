package sim

import (
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Transfers counts what became of large values on their way.
type Transfers struct {
	Chunked   int // of more than one chunk
	CutOff    int // the link ended in the middle of one
	Withdrawn int // before they left
}

func (t *Transfers) left(_ uint64, chunks int) {
	if chunks > 1 {
		t.Chunked++
	}
}

// moved tells the router of the links that gave bytes of large values since the last tick.
func (w *World) moved(in []step.Input) []step.Input {
	for _, s := range w.Servers {
		if s.out.moves() && s.link != 0 && !s.orphan && s.router == w.Router {
			in = append(in, step.Input{Kind: step.InMoved, Link: s.link, N: step.MovedIn})
		}
	}
	return in
}
