package results

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"time"
)

// Run holds all measurements of a benchmark, in order.
type Run struct {
	Machine   string // CPUs and kernel
	Began     time.Time
	Reference string // the target that ratios are relative to
	Second    string `json:",omitempty"` // replaces it in the rows that lack it
	Turns     []Turn
}

// Turn is one measurement of one target on one row. Times are in microseconds.
type Turn struct {
	Row   string // as in SET/100/P1
	Party string
	Round int

	PerSecond float64 // commands
	CPU       float64 // CPU time per command, summed over the target's processes

	Half, Most99, Most999, Longest float64 // latency: p50, p99, p99.9, maximum

	// Bytes per key, after each key was written once with this row's value size.
	Memory, Disk float64

	// On simulated devices, what all of the target's have written for each operation.
	DeviceBytes, DeviceWrites float64 `json:",omitempty"`

	Others float64 // CPU share of other processes, from 0 to 1

	// Beside a neighbour, PerSecond is its rate, and the latencies are the light client's.
	Waits  []Waits  `json:",omitempty"`
	Errors []string `json:",omitempty"` // one for each client that failed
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

// line identifies a table line: one target on one row.
type line struct{ row, party string }

// lines returns the table lines: rows in measured order, then targets by name.
func (r *Run) lines() (all []line) {
	parties := r.listParties()
	for _, row := range r.Rows() {
		for _, party := range parties {
			if r.HasTurns(row, party) {
				all = append(all, line{row, party})
			}
		}
	}
	return all
}

// listParties returns the names of the targets, sorted.
func (r *Run) listParties() (parties []string) {
	for _, t := range r.Turns {
		parties = append(parties, t.Party)
	}
	slices.Sort(parties)
	return slices.Compact(parties)
}

// each returns one value from every turn of a line.
func (r *Run) each(l line, figure func(Turn) float64) (all []float64) {
	for _, t := range r.Turns {
		if t.Row == l.row && t.Party == l.party {
			all = append(all, figure(t))
		}
	}
	return all
}

// ratios returns the line's throughput relative to the reference, for each round.
func (r *Run) ratios(l line) []float64 {
	if !r.HasTurns(l.row, r.Reference) {
		return r.ratiosTo(l, r.Second)
	}
	return r.ratiosTo(l, r.Reference)
}

func (r *Run) ratiosTo(l line, party string) []float64 {
	own := r.each(l, perSecond)
	for i, reference := range r.each(line{l.row, party}, perSecond) {
		own[i] /= reference
	}
	return own
}

// Rows returns the names of the rows, in measured order.
func (r *Run) Rows() (rows []string) {
	for _, t := range r.Turns {
		if !slices.Contains(rows, t.Row) {
			rows = append(rows, t.Row)
		}
	}
	return rows
}

// HasTurns reports whether a target was measured on a row.
func (r *Run) HasTurns(row, party string) bool { return len(r.each(line{row, party}, perSecond)) > 0 }

// MedianRatio returns a target's throughput on a row relative to a peer's, or NaN if either was not measured.
func (r *Run) MedianRatio(row, party, peer string) float64 {
	if !r.HasTurns(row, party) || !r.HasTurns(row, peer) {
		return math.NaN()
	}
	return Median(r.ratiosTo(line{row, party}, peer))
}

func perSecond(t Turn) float64 { return t.PerSecond }
func cpu(t Turn) float64       { return t.CPU }
