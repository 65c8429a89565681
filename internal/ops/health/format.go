package health

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
)

// Format is the store's format level.
type Format struct {
	Level   int    `json:"level"`
	Newest  int    `json:"newest"`  // level that the leader's release supports
	Release string `json:"release"` // oldest that can run the store
}

// AddFormat adds the format level to the report, and a warning if clients would gain from a higher one.
func (r *Report) AddFormat(f status.Format) {
	r.Format = &Format{Level: int(f.Level), Newest: int(kv.NewestLevel), Release: f.Level.Traits().Release}
	if f.EditsLargeStrings {
		r.Warn(CodeFormatOld, "Large strings are rewritten for each edit", "At this format level, SETBIT, BITFIELD, SETRANGE and APPEND write the whole string. "+
			"After \"dsctl upgrade-format\" they write only what they change, but the store can no longer be downgraded.")
	}
}

// Describe returns the line for dsctl status.
func (f *Format) Describe() string {
	text := fmt.Sprintf("format: level %d · needs release %s or later", f.Level, f.Release)
	if f.Level < f.Newest {
		text += " · see dsctl upgrade-format"
	}
	return text
}
