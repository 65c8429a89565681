package step

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Now is the time of a step, by two clocks.
type Now struct {
	Wall int64 // Unix milliseconds; may jump
	Mono int64 // nanoseconds; never goes back, and goes on while the machine sleeps
}

// LinkID names a connection of a server. The driver never uses a number twice.
type LinkID uint64

// ConnID names a connection of a client. The driver never uses a number twice.
type ConnID uint64

// InputKind says what has happened.
type InputKind uint8

// The kinds of inputs, and the fields of Input that each uses.
const (
	// InTick lets time pass. The driver sends it when Effects.TickAt has come.
	InTick InputKind = iota
	// InRequest is a request of a client: Conn, Tag, Op, and what the Op uses.
	InRequest
	// InHello is the first frame of a new link: Link, Bytes (one whole frame).
	InHello
	// InFrame is any later frame: Link, Bytes. The driver has checked length, checksum and sequence
	// number.
	InFrame
	// InLinkDown means that a link is closed and its reader has ended: Link.
	InLinkDown
	// InJournalSynced means that the journal has all operations up to Seq on disk.
	InJournalSynced
	// InJournalFailed means that the journal can't write or sync any more. From then on the core
	// answers only what needs no journal, until another core takes its place.
	InJournalFailed
	// InJournalRoom says how many bytes of rows the journal's disk can take from now on (N). If there is
	// no room, values are let go as soon as a server has them.
	InJournalRoom
	// InJournalRow answers a JournalRead: Token, Found (there is such a row), Bytes (its value).
	InJournalRow
	// InFreed means that N bytes of Reply.Value were sent or dropped, so their memory is free.
	InFreed
	// InMoved means that a link has sent or received bytes of large frames since the last tick:
	// Link, N = MovedOut | MovedIn.
	InMoved
	// InLeft means that a link has taken the last chunk of a large frame: Link, Tag (its ticket).
	InLeft
	// InWithdrawn means that a frame of Lane.Withdrawn was taken out before any of it was sent:
	// Link, Tag (its ticket).
	InWithdrawn
	// InGone means that a client's connection has ended: Conn.
	InGone
	// InSweep starts a comparison of all partitions now. One also starts by itself now and then.
	InSweep
)

// The directions of InMoved.
const (
	MovedOut int64 = 1 << iota // to the server
	MovedIn                    // from the server
)

// Op is what a client asks for.
type Op uint8

// The operations. Those from OpServers on are answered even while the router must not serve.
const (
	// OpCommand runs Do on Key. Flags, N, M, Value and Refusal are its arguments. The answer is
	// that of the command.
	OpCommand Op = iota
	// OpList lists the live keys that DB has in one partition: Partition, Hash (where to begin), N
	// (how many keys to look for; the answer may have fewer). Keys with the same hash are never
	// split between two answers. The answer is ReplyList: Bytes has the entries (wire.NextEntry), N
	// is the hash to go on from, or 0 at the end of the partition.
	OpList
	// OpFlush empties DB. The answer is command.OK.
	OpFlush
	// OpWhy shows what each copy has of Key. The answer is ReplyWhy: Bytes is an encoded
	// status.Why.
	OpWhy
	// OpMultiKey runs a command on several keys in one step. Statements has only that command, and the
	// answer is the command's.
	OpMultiKey
	// OpExec runs the commands of Statements, a transaction, in one step. The answer is command.Array.
	// Found says that the client watches keys. If one of them has changed, nothing is done, and the
	// answer is command.Nil.
	OpExec
	// OpResize asks for another number of servers or copies, or how far that has come: Value is an encoded
	// status.Resize. The answer is ReplyResize: Bytes is an encoded status.Resizing.
	OpResize
	// OpScrub asks for the progress of the scrub. If Value is not empty, it first starts a pass. The answer is
	// ReplyScrub: Bytes is an encoded status.Scrub.
	OpScrub
	// OpServers asks for the state of all servers. The answer is ReplyServers: Bytes is an encoded
	// list of status.ServerStatus.
	OpServers
	// OpConverged asks whether all copies are equal. The answer is ReplyConverged: Bytes is an
	// encoded status.Convergence.
	OpConverged
	// OpKeyspace counts keys. The answer is ReplyKeyspace: Bytes has a wire.Keyspace for each
	// database that is not empty.
	OpKeyspace
	// OpSettled is answered, with command.OK, once all requests that came before it have been. So whoever
	// begins to be told of changes (Effects.NotifyFlags) knows from when on he is told of all.
	OpSettled
)

// Input is one thing that happened. Its byte slices are valid only during the call of Step.
type Input struct {
	Kind  InputKind
	Op    Op
	Cmd   *command.Command // what OpCommand runs
	Flags command.Flag
	Found bool // see InJournalRow and OpExec
	// Shared means that nobody changes Value (InRequest) or Bytes (InJournalRow) any more. So the
	// core may keep them without a copy, even after the call.
	Shared bool

	DB         kv.DB
	Partition  kv.Partition
	Conn       ConnID
	Tag        uint64 // of a request: the client's own number for it, returned with the reply
	Link       LinkID
	Token      uint64
	Seq        uint64
	Hash       kv.Hash
	N, M       int64
	Refusal    string
	Key        []byte
	Value      []byte
	Bytes      []byte
	Statements []Statement
}
