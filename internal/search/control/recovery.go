package control

const (
	// A census lists all keys, so the pause after it is censusPauseFactor times its duration.
	minCensusPauseMillis = 2000
	censusPauseFactor    = 30
	// fitShare is the part of the room that an estimate may fill. The rest keeps an index that hovers at the limit
	// from being built and freed in turn.
	fitShare = 0.97
	// An estimate misses the deletion of a few very large documents. So any shrinking earns an attempt after
	// firstGuessMillis. That time doubles with each failure, up to about a day.
	firstGuessMillis = 10 * 60 * 1000
	maxDoublings     = 7
)

// Census describes the documents of an index by their listing.
type Census struct {
	Documents int64
	Bytes     int64 // of their records
	Expiring  bool  // some may disappear without a write
}

// Recovery decides when an index that did not fit is built again. It extrapolates the memory of the freed rows to
// all documents, and follows the changes of their number and size. Times are in milliseconds.
type Recovery struct {
	bytesPerRow float64
	failures    int
	guessAt     int64

	counted          bool // baseline and latest are set
	baseline, latest Census
	changed          bool // since the latest census began
	censusAt         int64
}

// NoteFailure records that rows of some memory were freed.
func (r *Recovery) NoteFailure(now, memory, rows int64) {
	*r = Recovery{
		bytesPerRow: float64(memory) / float64(max(rows, 1)),
		failures:    r.failures + 1,
		guessAt:     now + firstGuessMillis<<min(r.failures, maxDoublings),
		changed:     true,
	}
}

// NoteChange records that the documents may have changed.
func (r *Recovery) NoteChange() { r.changed = true }

// BeginCensus reports whether a census is due. If it then fails, call NoteChange.
func (r *Recovery) BeginCensus(now int64) bool {
	due := (r.changed || r.latest.Expiring) && now >= r.censusAt
	if due {
		r.changed = false
	}
	return due
}

// EndCensus records the result of a census.
func (r *Recovery) EndCensus(began, now int64, c Census) {
	if !r.counted {
		r.baseline = c
	}
	r.counted = true
	r.latest = c
	r.censusAt = now + max(minCensusPauseMillis, censusPauseFactor*(now-began))
}

// ShouldRebuild reports whether to try again, if the other indexes leave room bytes.
func (r *Recovery) ShouldRebuild(now, room int64) bool {
	if !r.counted {
		return false
	}
	growth := min(divide(r.latest.Documents, r.baseline.Documents), divide(r.latest.Bytes, r.baseline.Bytes))
	estimate := r.bytesPerRow * float64(max(r.baseline.Documents, 1)) * growth
	return estimate < fitShare*float64(room) || growth < 1 && r.MayGuess(now)
}

// MayGuess reports whether the last failure is old enough for an attempt that no estimate supports.
func (r *Recovery) MayGuess(now int64) bool { return now >= r.guessAt }

func divide(a, b int64) float64 { return float64(a) / float64(max(b, 1)) }
