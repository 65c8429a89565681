package health

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Archive is what an archiver reports with DS ARCHIVE REPORT. Times are in Unix milliseconds, by the wall
// clock of the router that made the cut. The texts appear on the unauthenticated ops port, so they must
// contain no credentials or keys.
type Archive struct {
	Location string `json:"location"`
	// Oldest and Newest are uploaded restore points; 0 = none is known. A cut without changes needs no upload,
	// so it advances Newest as soon as all earlier ones are uploaded.
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"`
	// Segment is the last one that the store has uploaded. After a restart, its archiver looks for a handover there.
	Segment int64 `json:"segment,omitempty"`

	Gaps      []Gap   `json:"gaps,omitempty"`      // oldest first
	Flushes   []int64 `json:"flushes,omitempty"`   // the restore point before each flush, oldest first
	Deletions []int64 `json:"deletions,omitempty"` // the same for each mass deletion
	// Truncated says that the period may have more gaps, flushes or deletions than the lists.
	Truncated bool `json:"truncated,omitempty"`

	Base       bool   `json:"base,omitempty"`  // a base is in progress
	SpoolBytes int64  `json:"spool_bytes"`     // not uploaded yet
	Error      string `json:"error,omitempty"` // the latest error, until the archiver has recovered from it

	// Following means that another store owns the archive, or none does. Newest is then its newest restore point,
	// and Error says why a standby does not advance. Released means that its last owner was demoted.
	Following bool `json:"following,omitempty"`
	Released  bool `json:"released,omitempty"`
	// AwaitsPoint means that the owner has no restore point since its promotion. KeepsData means that this store is the
	// former owner, and becomes a standby once there is one.
	AwaitsPoint bool `json:"awaits_point,omitempty"`
	KeepsData   bool `json:"keeps_data,omitempty"`
	// StalledMillis is how long a following archiver has waited for the storage without any progress.
	StalledMillis int64 `json:"stalled_ms,omitempty"`

	// These are zero while they are unknown.
	Bytes      int64             `json:"bytes,omitempty"`       // of all segments
	Growth     int64             `json:"growth,omitempty"`      // bytes uploaded per day, measured over the last day at most
	Files      int64             `json:"files,omitempty"`       // segments
	FileGrowth int64             `json:"file_growth,omitempty"` // per day, as Growth
	Retention  *ArchiveRetention `json:"retention,omitempty"`
	Disk       *ArchiveDisk      `json:"disk,omitempty"` // nil for a bucket
}

// Gap is a period without restore points. From and To are the points on either side.
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// MaxArchiveMarks is the number of gaps, of flushes and of deletions that a report retains.
const MaxArchiveMarks = 50

const (
	maxArchiveText   = 500 // characters
	maxArchiveReport = 64 << 10
	maxArchiveTime   = 1 << 47 // in the year 6429
)

// Encode returns the argument of DS ARCHIVE REPORT. It shortens lists and texts that are too long.
func (a Archive) Encode() string {
	a.trim()
	text, _ := json.Marshal(a) // cannot fail
	return string(text)
}

// ParseArchive decodes a report. It ignores unknown fields, which a later release may send.
func ParseArchive(text []byte) (a Archive, err error) {
	if len(text) > maxArchiveReport {
		return a, fmt.Errorf("it is longer than %d bytes", maxArchiveReport)
	}
	if err := json.Unmarshal(text, &a); err != nil {
		return a, errors.New(printable(err.Error()))
	}
	ordered := func(from, to int64) bool { return 0 <= from && from <= to && to < maxArchiveTime }
	valid := ordered(a.Oldest, a.Newest)
	for _, gap := range a.Gaps {
		valid = valid && ordered(0, gap.From) && ordered(0, gap.To) // a clock may have stepped back
	}
	for _, at := range slices.Concat(a.Flushes, a.Deletions) {
		valid = valid && ordered(0, at)
	}
	if a.Retention != nil {
		valid = valid && ordered(0, a.Retention.From) && ordered(0, a.Retention.Seconds) && ordered(0, a.Retention.Former)
	}
	switch a.trim(); {
	case a.Location == "":
		return a, errors.New("it has no location")
	case !valid:
		return a, errors.New("a time is out of range")
	}
	return a, nil
}

func (a *Archive) trim() {
	a.Location, a.Error = printable(a.Location), printable(a.Error)
	a.Oldest, a.SpoolBytes = min(a.Oldest, a.Newest), max(a.SpoolBytes, 0)
	a.Bytes, a.Growth = max(a.Bytes, 0), max(a.Growth, 0)
	a.Truncated = a.Truncated || max(len(a.Gaps), len(a.Flushes), len(a.Deletions)) > MaxArchiveMarks
	a.Gaps = a.Gaps[max(len(a.Gaps)-MaxArchiveMarks, 0):]
	a.Deletions = a.Deletions[max(len(a.Deletions)-MaxArchiveMarks, 0):]
	a.Flushes = a.Flushes[max(len(a.Flushes)-MaxArchiveMarks, 0):]
}

// printable shortens a text, and replaces the characters that could control a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, fmt.Sprintf("%.*s", maxArchiveText, text))
}
