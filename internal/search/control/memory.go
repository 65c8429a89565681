package control

import "math"

const (
	// runtimeBytes is what the process needs without an index: Go's runtime, stacks and a few connections.
	runtimeBytes = 4 << 20
	// largeLimit is the limit from which the buffers do not grow further.
	largeLimit = 2 << 30
	// bytesPerConnection is the share of the limit that pays for one connection, whose buffers take 320 KiB.
	bytesPerConnection             = 8 << 20
	minConnections, maxConnections = 3, 32
)

// Budget divides the indexer's memory, in bytes. The rows get two thirds. The rest is for the buffers, which are
// seldom full at the same time, and for garbage.
type Budget struct {
	Limit       int64 // of the process
	Heap        int64 // Go's memory limit, which does not count the program's code
	Rows        int64 // of all indexes
	Backlogs    int64 // of all indexes
	Batch       int64 // one reply with changes; a longer one is a break
	Document    int64 // a larger document fails the searches of its index
	Row         int64 // a document whose indexed values need more does so too
	Recent      int64 // one of the two generations of recent documents
	Replies     int64 // for the evaluations and replies of all requests; see LargeReply
	Connections int
}

// NewBudget divides a limit. 0 means that there is none.
func NewBudget(limit int64) Budget {
	if limit == 0 {
		limit = math.MaxInt64
	}
	buffers := min(limit, largeLimit)
	return Budget{
		Limit:       limit,
		Heap:        limit - buffers/16,
		Rows:        max(0, limit-runtimeBytes) / 3 * 2,
		Backlogs:    buffers / 16,
		Batch:       buffers / 4,
		Document:    buffers / 8,
		Row:         buffers / 4,
		Recent:      buffers / 32,
		Replies:     buffers / 32,
		Connections: int(min(max(buffers/bytesPerConnection, minConnections), maxConnections)),
	}
}

// LargeReply returns the bytes that one request at a time may use for its evaluation and then for its hits, while the
// rows take rowBytes. It borrows a third of the rows' spare memory, because the encoded reply needs as much
// again, and leaves garbage.
func (b Budget) LargeReply(rowBytes int64) int64 { return max(b.Document, (b.Rows-rowBytes)/3) }

// Standing ranks indexes by their claim to memory, from the weakest.
type Standing uint8

// The standings of an index.
const (
	Retired   Standing = iota // dropped, and kept in case an equal one is created
	Probation                 // rebuilt after it did not fit, and not complete yet; it must not displace another
	Regular
)

// Usage is the memory of one index.
type Usage struct {
	Bytes    int64
	Standing Standing
}

// ChooseVictim returns the position of the next index to free, or -1 if all fit into limit. That is the largest of
// those with the weakest standing.
func ChooseVictim(all []Usage, limit int64) int {
	var total int64
	victim := -1
	for i, u := range all {
		total += u.Bytes
		if u.Bytes > 0 && (victim < 0 || u.yieldsTo(all[victim])) {
			victim = i
		}
	}
	if total <= limit {
		return -1
	}
	return victim
}

func (u Usage) yieldsTo(other Usage) bool {
	if u.Standing != other.Standing {
		return u.Standing < other.Standing
	}
	return u.Bytes > other.Bytes
}
