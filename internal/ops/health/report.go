package health

// Report is the data behind the status page and dsctl status. It contains no keys, values or client
// identities, because the ops port is unauthenticated.
type Report struct {
	Verdict
	Version string `json:"version"`
	Up      int64  `json:"up"`  // seconds
	Now     int64  `json:"now"` // Unix milliseconds
	Keys    int64  `json:"keys"`
	Point
	Servers []Server `json:"servers"`
	// Partitions has one digit per partition: 0 = all replicas are in sync, 1 = a replica is down or
	// behind, 2 = unreadable.
	Partitions string  `json:"partitions"`
	News       []Event `json:"news"`           // recent events, newest first
	Past       []Point `json:"past,omitempty"` // metrics history, oldest first
	// Warnings are risks that the operator should know of. They do not change the verdict.
	Warnings []Problem `json:"warnings,omitempty"`

	Scrub *Scrub `json:"scrub,omitempty"` // nil if the router does not know
}

// Warn adds a warning with a headline and an explanation, as in Problem.
func (r *Report) Warn(say, about string) { r.Warnings = append(r.Warnings, Problem{Needy, say, about}) }

// Point is one sample of client traffic, covering the time since the previous sample.
type Point struct {
	At       int64   `json:"at"`       // Unix milliseconds
	Commands float64 `json:"commands"` // per second
	P99      float64 `json:"p99"`      // latency in milliseconds; 0 = no commands
	Hits     float64 `json:"hits"`     // hit rate in percent; -1 = no reads
	Clients  int     `json:"clients"`
}

// Server is the status of one server.
type Server struct {
	Number int     `json:"number"`
	State  string  `json:"state"` // in sync, behind, away, spare, slow, full
	Zone   *string `json:"zone,omitempty"`
	Since  int64   `json:"since"` // Unix milliseconds
	Owed   int64   `json:"owed"`
	Keys   *int64  `json:"keys"` // Keys, Memory and Disk are nil while the server is down
	Memory *int64  `json:"memory"`
	Disk   *int64  `json:"disk"` // Memory and Disk are in percent of capacity
}

// Event is an entry in the list of recent events.
type Event struct {
	At   int64  `json:"at"` // Unix milliseconds
	Text string `json:"text"`
}
