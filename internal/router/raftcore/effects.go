package raftcore

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Members is the size of every group. A group of two would be less available than a single router.
const Members = placement.RouterGroupSize

// TickMillis is the interval between two inputs of kind InTick.
const TickMillis = 100

// ID identifies a volume permanently. It is random, except that the two low bits are the member's number.
type ID uint64

// NewID returns the ID of a new volume.
func NewID(random uint64, number int) ID { return ID((random|1)<<2 | uint64(number)) }

// Number returns the member's index in the list of routers.
func (id ID) Number() int { return int(id & 3) }

// Position is the last log entry that is applied to a volume's rows. It is written atomically with the
// rows. A volume that was never in a group has the zero Position.
type Position struct {
	Index, Term uint64
	Group       ID // ID of the member that bootstrapped the group
	Conf        *pb.ConfState
}

// Stored is the persistent raft state that a router reads from its volume at startup.
type Stored struct {
	Incarnation        // already written to disk
	Rows        bool   // the volume has rows written by a standalone router
	Epoch       uint64 // the highest epoch recorded in the rows
	At          Position
	Hard        *pb.HardState
	Log         []*pb.Entry // contiguous; only the index and term of the first entry are valid
	Seen        [Members]Incarnation
}

// Incarnation identifies one start of a router on a volume. Members remember each other's latest
// incarnation, and so detect a volume that was restored from an older backup.
type Incarnation struct {
	ID     ID
	Starts uint64 // number of starts on this volume, including this one
	Random uint64 // different for each start
}

// canFollow reports whether this incarnation equals o or can be a later one.
func (l Incarnation) canFollow(o Incarnation) bool {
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
	InReadIndex          // the core of Epoch requests ReadIndex round N, which replaces one in flight
	InTransferLeadership // the core has ended: transfer leadership to From or, if that is this member, to any
	InWritten            // Effects.Write is complete, and took N microseconds; the disk has the rows up to Stored
	InStatus             // From reports its Status every StatusTicks; the servers in bit set N seek a leader there
	InFreeBytes          // this member's disk has space for N more bytes of rows
	InSnapshotSent       // N more bytes of the snapshot for From were sent
	InSnapshotDone       // the last byte of the snapshot for From was sent
	InProbed             // the core of Epoch has answered a probe through its client path
	InTraffic            // the session with From has had this Traffic; every TrafficTicks, where the kernel counts it
	InServers            // the core of Epoch has these Servers; follows each InStatus that has seeking servers
)

// Input is an event.
type Input struct {
	Kind    InputKind
	From    int // the other member's number
	Hello   Hello
	Status  Status
	Traffic Traffic
	Servers Servers
	Text    string
	Message *pb.Message
	Epoch   uint64
	Step    Proposal
	N       uint64
	Stored  uint64 // an index
}

// Effects is the driver's work after a Step, in the order of the fields. None of it waits for the disk.
type Effects struct {
	// Lost ends the core and closes all client connections, as a crash would.
	Lost bool
	// StepDown is the reason for which the watchdog gives up leadership, for logging. Unless Lost is set
	// too, the driver drains its clients, stops the core and reports InTransferLeadership to Successor.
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
	// Synced is the last step that is durable on two members and applied on this one. ReadIndexConfirmed is
	// the last ReadIndex round that a quorum has confirmed. 0 means no change.
	Synced, ReadIndexConfirmed uint64
}

// Write is a job for the disk, in the order of the fields.
type Write struct {
	// Discard lists staged snapshots that are to be deleted.
	Discard []uint64
	// Install, unless nil, replaces the rows with a staged snapshot.
	Install *Install
	Save    Save
	// Applied is committed steps for the rows. They are in the log, so they need no sync. A crash may
	// undo them even after later syncs, but not those up to a later Cut or Applied without a step.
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

// Applied is a complete, committed step of a core. If Step is nil, only the position changes.
type Applied struct {
	Step Chunks
	At   Position
	// Live is set if the core that proposed the step is still the leader. Otherwise the step, and the
	// timestamp in it, may be of any age.
	Live bool
}

// Refusal notifies a member of the reason why it cannot join the group.
type Refusal struct {
	To        int
	Text      string
	Permanent bool // the receiver is fenced for good, and is sent the text
}
