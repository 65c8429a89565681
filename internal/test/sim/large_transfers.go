package sim

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Transfers counts the outcomes of transfers of large values.
type Transfers struct {
	Chunked   int // sent in more than one chunk
	CutOff    int // interrupted by the end of the link
	Withdrawn int // withdrawn before they were sent
}

func (t *Transfers) recordSent(_ uint64, chunks int) {
	if chunks > 1 {
		t.Chunked++
	}
}

// appendProgress appends an input for each link on which chunks of large values have arrived since the last
// tick.
func (w *World) appendProgress(in []step.Input) []step.Input {
	for _, s := range w.Servers {
		if s.out.madeProgress() && s.link != 0 && !s.orphan && s.router == w.Router {
			in = append(in, step.Input{Kind: step.InProgress, Link: s.link, Args: command.Args{N: step.ProgressIn}})
		}
	}
	return in
}
