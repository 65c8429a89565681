package health

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/coord/status"
)

// Scrub is the progress of the scrub, and the result of its last complete pass.
type Scrub struct {
	Running bool   `json:"running"`
	Percent int    `json:"percent"`         // of the running pass
	Waits   string `json:"waits,omitempty"` // why the running pass can't complete now

	Finished   int64 `json:"finished"` // Unix milliseconds; 0 = no pass was complete yet
	Values     int64 `json:"values"`
	Repaired   int64 `json:"repaired"`
	Unrepaired int64 `json:"unrepaired"`
}

// AddScrub adds the state of the scrub to the report, and a problem if corrupt values remain.
func (r *Report) AddScrub(s *status.Scrub) {
	r.Scrub = &Scrub{
		Running: s.Running, Percent: int(s.Verified * 100 / max(s.Copies, 1)), Waits: s.Waits, Finished: s.Last.Finished,
		Values: int64(s.Last.Values), Repaired: int64(s.Last.Repaired), Unrepaired: int64(s.Last.Unrepaired),
	}
	if s.Unrepaired() > 0 {
		r.Add(Problem{CodeValuesCorrupt, Needy, "The scrub could not repair corrupt values", "The servers' logs name the keys. " +
			"Start any servers that are down; otherwise overwrite or delete these keys. Then run dsctl scrub."})
	}
}

// Describe returns a one-line summary. now is in Unix milliseconds.
func (s *Scrub) Describe(now int64) string {
	text := "scrub: "
	if s.Running {
		text += fmt.Sprintf("%d %% done", s.Percent)
		if s.Waits != "" {
			text += ", but " + s.Waits
		}
		text += " · "
	}
	if s.Finished == 0 {
		return text + "no complete pass yet"
	}
	text += fmt.Sprintf("last complete pass %s ago, %s", Span((now-s.Finished)/1000), Count(s.Values, "value"))
	if s.Repaired+s.Unrepaired > 0 {
		text += fmt.Sprintf(", %s repaired, %s still corrupt", Grouped(s.Repaired), Grouped(s.Unrepaired))
	}
	return text
}
