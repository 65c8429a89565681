package health

// Report is what the page shows, and dsctl status. It has no keys, no values and no clients: whoever
// reaches the ops port may read it.
type Report struct {
	Answer
	Version string `json:"version"`
	Up      int64  `json:"up"`  // seconds
	Now     int64  `json:"now"` // Unix milliseconds
	Keys    int64  `json:"keys"`
	Point
	Servers []Server `json:"servers"`
	// Partitions has a digit for each: 0 = all copies have all, 1 = a copy lacks something, 2 = it can't
	// be read.
	Partitions string  `json:"partitions"`
	News       []News  `json:"news"`           // the latest first
	Past       []Point `json:"past,omitempty"` // the latest last
	// Warnings are risks that the operator should know of. They do not change the verdict.
	Warnings []Problem `json:"warnings,omitempty"`

	Scrub *Scrub `json:"scrub,omitempty"` // nil if the router can't tell
}

// Warn adds a warning with a headline and an explanation, as in Problem.
func (r *Report) Warn(say, about string) { r.Warnings = append(r.Warnings, Problem{Needy, say, about}) }

// Point is what clients did in the time since the point before it.
type Point struct {
	At       int64   `json:"at"`       // Unix milliseconds
	Commands float64 `json:"commands"` // a second
	P99      float64 `json:"p99"`      // milliseconds in which 99 of 100 commands were answered; 0 = there were none
	Hits     float64 `json:"hits"`     // per cent of the reads that found a key; -1 = there were none
	Clients  int     `json:"clients"`
}

// Server is how one server is.
type Server struct {
	Number int     `json:"number"`
	State  string  `json:"state"` // in sync, behind, away, spare, slow, full
	Zone   *string `json:"zone,omitempty"`
	Since  int64   `json:"since"` // Unix milliseconds
	Owed   int64   `json:"owed"`
	Keys   *int64  `json:"keys"` // of what follows nothing is known while it is away
	Memory *int64  `json:"memory"`
	Disk   *int64  `json:"disk"` // both in per cent of what it may take
}

// News is something that happened.
type News struct {
	At   int64  `json:"at"` // Unix milliseconds
	Text string `json:"text"`
}
