package main

import (
	"io"
	"time"
)

// progressLogInterval is the time between two lines of progress on an output that is no terminal.
const progressLogInterval = 10 * time.Second

// phasedProgress is a progressBar for work that has several phases, and that also shows in a log.
type phasedProgress struct {
	*progressBar
	logged time.Time
	done   int64 // a lower count begins the phase again
}

func newPhasedProgress(out io.Writer) *phasedProgress {
	return &phasedProgress{progressBar: newProgressBar(out, ""), logged: time.Now()}
}

// showPhase shows the progress of the phase that has a unit. all is 0 if it is unknown.
func (p *phasedProgress) showPhase(unit string, done, all int64) {
	now := time.Now()
	if unit != p.unit || done < p.done {
		p.unit, p.began, p.before = unit, now, done
	}
	p.done = done
	if p.show(done, all); !p.terminal && now.Sub(p.logged) >= progressLogInterval {
		p.logged = now
		p.note(p.text(done, all, now))
	}
}
