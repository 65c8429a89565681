package raftcore

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Members is the size of every group. Two would be worse than one.
const Members = placement.RouterGroupSize

// TickMillis is the time between two inputs of kind InTick.
const TickMillis = 100

// ID names a volume for ever: a random number, whose last two bits are the member's number.
type ID uint64

// NewID makes the ID of a new volume.
func NewID(random uint64, number int) ID { return ID((random|1)<<2 | uint64(number)) }

// Number is the member's place in the list of routers.
func (id ID) Number() int { return int(id & 3) }

// Position is up to where in the log a volume's rows go. It is written with the rows, in one step.
// The zero Position is that of a volume that was never in a group.
type Position struct {
	Index, Term uint64
	Group       ID // of who founded the group
	Conf        *pb.ConfState
}

// Stored is what a volume has of the group when its router starts.
type Stored struct {
	Incarnation        // on disk already
	Rows        bool   // it holds rows, of a router without a group
	Epoch       uint64 // the latest that the rows know
	At          Position
	Hard        *pb.HardState
	Log         []*pb.Entry // without a gap; of the first one only index and term count
	Seen        [Members]Incarnation
}

// Incarnation is a start of a router on a volume. Members remember the latest of each other, and so know an
// older copy of a volume.
type Incarnation struct {
	ID     ID
	Starts uint64 // of routers on this volume, this one included
	Random uint64 // another number for each start
}

// follows reports whether this life can come after the other one, or is the same.
func (l Incarnation) follows(o Incarnation) bool {
	return l.ID != o.ID || l.Starts > o.Starts || l == o
}

// InputKind identifies an event.
type InputKind uint8

// The kinds of inputs. Each comment names the fields of Input that the kind uses.
const (
	InTick    InputKind = iota
	InHello             // From has connected, and introduced itself with Hello
	InDown              // the connection to From has ended
	InRefused           // From refuses this member for the reason in Text
	// InMessage delivers a raft Message of From. A MsgSnap is delivered once all its rows are staged on
	// disk, and N identifies the staged rows.
	InMessage
	InPropose            // the core of Epoch proposes Step, number N; Effects.Synced acknowledges it
	InReadIndex          // the core of Epoch requests ReadIndex round N; Effects.ReadIndexConfirmed confirms it
	InTransferLeadership // the core has ended: transfer leadership to From or, if that is this member, to any
	InWritten            // Effects.Write is complete, and took N microseconds
	InStatus             // From has reported its Status, as it does every StatusTicks
	InRoom               // this member's disk has room for N more bytes of rows
	InSnapshotSent       // N more bytes of the snapshot for From were sent
	InSnapshotDone       // the last byte of the snapshot for From was sent
	InProbed             // the core of Epoch has answered a probe through its client path
)

// Input is an event.
type Input struct {
	Kind    InputKind
	From    int // the other member's number
	Hello   Hello
	Status  Status
	Text    string
	Message *pb.Message
	Epoch   uint64
	Step    []byte
	N       uint64
}

// Effects is the driver's work after a Step, in the order of the fields. None of it waits for the disk.
type Effects struct {
	// Lost ends the core and closes all client connections, as a crash would.
	Lost bool
	// StepDown is the reason for which the watchdog gives up leadership, for the log. Unless Lost is set
	// too, the driver drains its clients, ends the core and reports InTransferLeadership to Successor.
	StepDown  string
	Successor int
	// Messages go to other members. Messages of type MsgApp must stay in order, and may be overtaken by
	// the others. The driver replaces their stubs with the entries on disk, or drops the message.
	Messages []*pb.Message
	// Refusals go to other members.
	Refusals []Refusal
	// Write is a job for the disk. The next job follows only after InWritten.
	Write *Write
	// Leads, unless 0, starts a core with this epoch on the rows.
	Leads uint64
	// Synced is the last step that is durable on two members and applied on this one. Beat is the last
	// ReadIndex round that a quorum has confirmed. 0 means no change.
	Synced, ReadIndexConfirmed uint64
}

// Write is a job for the disk, in the order of the fields.
type Write struct {
	// Discard lists staged snapshots that are to be deleted.
	Discard []uint64
	// Install, unless nil, replaces the rows with a staged snapshot.
	Install *Install
	Save    Save
	// Applied is committed steps for the rows. They are in the log, so they need no sync.
	Applied []Applied
	// Snapshots are messages of type MsgSnap. Each goes out with the rows as this job leaves them, in
	// order with the messages of type MsgApp.
	Snapshots []*pb.Message
}

// Install identifies a staged snapshot.
type Install struct {
	Staged uint64 // Input.N of its message
	At     Position
}

// Save is raft's persistent state.
type Save struct {
	Hard    *pb.HardState // nil: unchanged
	Entries []*pb.Entry   // replace the log from the first one's index on
	Cut     uint64        // entries before this index are deleted
	Seen    [Members]Incarnation
	// Sync requires a sync of the disk, even if nothing has changed. Without it a crash may lose this
	// write, but only together with all later ones.
	Sync bool
}

// Applied is a whole step of a core. If Step is nil, only the position changes.
type Applied struct {
	Step []byte
	At   Position
	Live bool // that core still leads. Else the step may be of any age, and so may the time in it
}

// Refusal tells a member why it cannot take part.
type Refusal struct {
	To   int
	Text string
	Ends bool // the refusal is permanent
}
