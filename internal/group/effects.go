package group

import (
	pb "go.etcd.io/raft/v3/raftpb"
)

// Members is the size of every group. Two would be worse than one.
const Members = 3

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
	Life         // on disk already
	Rows  bool   // it holds rows, of a router without a group
	Epoch uint64 // the latest that the rows know
	At    Position
	Hard  *pb.HardState
	Log   []*pb.Entry // without a gap; of the first one only index and term count
	Seen  [Members]Life
}

// Life is a start of a router on a volume. Members remember the latest of each other, and so know an
// older copy of a volume.
type Life struct {
	ID     ID
	Starts uint64 // of routers on this volume, this one included
	Random uint64 // another number for each start
}

// follows reports whether this life can come after the other one, or is the same.
func (l Life) follows(o Life) bool { return l.ID != o.ID || l.Starts > o.Starts || l == o }

// InputKind says what has happened.
type InputKind uint8

// The kinds of inputs.
const (
	InTick    InputKind = iota
	InHello             // a connection to a member stands, and this is what it has said
	InDown              // it is gone, and nothing more comes from it
	InRefused           // the member at its other end refuses this one: Text
	InMessage           // from a member; with those of type MsgSnap all its rows have come
	InPropose           // by the core: a step, to be answered with Effects.Synced
	InAsk               // by the core: does it still lead? It is answered with Effects.Beat
	InYield             // the core has ended: another member is to lead, From or, if that is this one, any
)

// Input is something that has happened.
type Input struct {
	Kind    InputKind
	From    int // number of the other member
	Hello   Hello
	Text    string
	Message *pb.Message
	Epoch   uint64 // of the core
	Step    []byte
	N       uint64 // of the step, or of the beat: each is greater than the last
}

// Effects is what the driver has to do, in the order of the fields, before the next Step.
type Effects struct {
	// Lost ends the core and all clients' connections at once, as kill -9 would.
	Lost bool
	// Sooner go to members, and need not wait for this one's disk: a leader is no earlier than they.
	// With those of type MsgSnap go all rows, as they are now.
	Sooner []*pb.Message
	// Taken says that the rows which came with a message take the place of this volume's own, with
	// this position.
	Taken *Position
	// Save must be on disk before anything that follows leaves or is done.
	Save Save
	// Messages go to members once that is on disk.
	Messages []*pb.Message
	// Refusals go to members, whose connections are then closed.
	Refusals []Refusal
	// Applied is steps for the rows.
	Applied []Applied
	// Leads, if it is not 0, starts a core on the rows, with this epoch.
	Leads uint64
	// Synced and Beat answer the core: up to these numbers steps are on the disks of two members,
	// and this member led when it was asked.
	Synced, Beat uint64
}

// Save is what must survive a crash.
type Save struct {
	Hard    *pb.HardState // nil: as it was
	Entries []*pb.Entry   // take the place of those from the first one's index on
	Cut     uint64        // entries before this one may go
	Seen    [Members]Life
}

// Applied is a step of a core, all of it. Without one only the position changes.
type Applied struct {
	Step []byte
	At   Position
	Live bool // that core still leads. Else the step may be of any age, and so may the time in it
}

// Refusal tells a member why it can't be one.
type Refusal struct {
	To   int
	Text string
	Ends bool // it must take part in nothing from now on
}
