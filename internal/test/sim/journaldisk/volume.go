package journaldisk

import "strings"

// Volume is a disk with a router's journal. Each incarnation of the router starts with Open, and ends with
// Stop or CutPower.
type Volume interface {
	// Open starts an incarnation, and returns the next epoch. After Fail it reopens the journal.
	Open() (epoch uint64, err error)
	// Load calls row for every row, in key order.
	Load(row func(key, value []byte) error) error
	// Commit makes steps durable, together, and answers their reads in order.
	Commit([]Step) []Answer
	// Stop ends the incarnation gracefully, once the steps are durable.
	Stop([]Step)
	// CutPower ends the incarnation as a power loss does while the steps are in flight. The given number of
	// fourths of them reach the disk.
	CutPower(steps []Step, fourths int)
	// Fail makes the disk fail while the steps are in flight. It accepts no more steps until Open, which
	// finds out whether they reached the disk.
	Fail([]Step)

	// Snapshot returns a copy of the durable state.
	Snapshot() Volume
	// Empty returns a new, empty volume of the same kind.
	Empty() Volume
	// Keys returns the sorted keys of the durable rows.
	Keys() []string
	// Row returns a durable row, or the part of a group row that stands for it.
	Row(key string) ([]byte, bool)
	// CorruptRow flips a bit of what Row returns.
	CorruptRow(key string)
}

// Step is the journal's part of a step of the core. It reaches the disk atomically.
type Step struct {
	Seq   uint64 // sequence number of its last operation
	Ops   []Op   // empty in a read-only step
	Reads []Read // they see this step's operations, and none of later steps

	Ungrouped []Op // see Groups.Ungroup
}

// Changes reports whether the step changes a row, of any kind, whose key ends with the given suffix after
// the kind's prefix byte.
func (s *Step) Changes(suffix string) bool {
	for i := range s.Ungrouped {
		op := &s.Ungrouped[i]
		if strings.HasSuffix(op.Key, suffix) {
			return true
		}
		if row := op.Key[:1] + suffix; op.End != "" && row >= op.Key && row < op.End {
			return true
		}
	}
	return false
}

// Op changes one row, or with End the rows from Key up to End.
type Op struct {
	Delete   bool
	Large    bool // the core passed the value by reference
	Key, End string
	Value    []byte
	Shared   []byte // the core's buffer of a Large value, which it must not change before the commit
}

// Read is a request for a row.
type Read struct {
	Token uint64
	Key   string
}

// Answer is the result of a Read.
type Answer struct {
	Token uint64
	Found bool
	Value []byte
}
