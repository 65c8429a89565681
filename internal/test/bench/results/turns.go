package results

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"
)

// Run is all turns of a benchmark, in their order.
type Run struct {
	Machine   string // its processors and system
	Began     time.Time
	Reference string // the party whose speed is 1
	Turns     []Turn
}

// Turn is what a party did while it alone was loaded. Times are in microseconds.
type Turn struct {
	Row   string // as in SET/100/P1
	Party string
	Round int

	PerSecond float64 // commands
	CPU       float64 // processor time of a command, summed over the party's processes

	Half, Most99, Most999, Longest float64 // until a request is answered: 50 %, 99 %, 99.9 %, all

	// Bytes that a key with a value of this row took when each had been written once.
	Memory, Disk float64

	Others float64 // share of the processors that other programs took, 0 … 1
}

// Read reads a run from a file.
func Read(name string) (*Run, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	r := &Run{}
	if err := json.Unmarshal(text, r); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return r, nil
}

// Write writes the run to a file.
func (r *Run) Write(name string) error {
	text, err := json.MarshalIndent(r, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(name, append(text, '\n'), 0o644)
}

// line is one of a table: the turns of a party with a row.
type line struct{ row, party string }

// lines are those of the run: the rows as they were measured, in each the parties by name.
func (r *Run) lines() (all []line) {
	var rows, parties []string
	for _, t := range r.Turns {
		if !slices.Contains(rows, t.Row) {
			rows = append(rows, t.Row)
		}
		if !slices.Contains(parties, t.Party) {
			parties = append(parties, t.Party)
		}
	}
	slices.Sort(parties)
	for _, row := range rows {
		for _, party := range parties {
			all = append(all, line{row, party})
		}
	}
	return all
}

// each is one figure of every turn of a line.
func (r *Run) each(l line, figure func(Turn) float64) (all []float64) {
	for _, t := range r.Turns {
		if t.Row == l.row && t.Party == l.party {
			all = append(all, figure(t))
		}
	}
	return all
}

// ratios are, for each round, the speed of the line's party over that of the reference.
func (r *Run) ratios(l line) []float64 {
	own := r.each(l, perSecond)
	for i, reference := range r.each(line{l.row, r.Reference}, perSecond) {
		own[i] /= reference
	}
	return own
}

func perSecond(t Turn) float64 { return t.PerSecond }
func cpu(t Turn) float64       { return t.CPU }
