package step

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// ReplyCode says what a Reply holds: the answer of a command, or one of the constants below.
type ReplyCode = command.Kind

// The codes that are no answer of a command, and the fields of Reply that each uses. What Bytes and
// N mean is said beside the Op that is answered.
const (
	ReplyFault     ReplyCode = iota + 64 // Fault
	ReplyList                            // Bytes, N
	ReplyWhy                             // Bytes
	ReplyServers                         // Bytes
	ReplyConverged                       // Bytes
	ReplyKeyspace                        // Bytes
	ReplyResize                          // Bytes
	ReplyScrub                           // Bytes
)

// Range is a part of a buffer: from From up to but not including To.
type Range struct{ From, To uint32 }

// Reply answers one request.
type Reply struct {
	Code  ReplyCode
	Fault fault.Kind
	// Hits and Misses count the keys that the command looked up and found, or did not find.
	Hits, Misses uint32
	Conn         ConnID
	Tag          uint64 // that of the request
	N            int64
	Text         string // of a fault: what it is about, if its kind alone does not say it
	Bytes        Range  // in Effects.Bytes
	// Value is a large value, in the place of Bytes if it is not nil. Nobody changes it any more.
	// Once the client has it, or is gone, the driver reports InFreed.
	Value []byte
}

// Lane is what a step sends to one server.
type Lane struct {
	Link  LinkID // the server's connection; 0: none yet
	Buf   []byte // whole frames, in their order
	Heads []byte // of the frames in Large
	Large []Large
	// Withdrawn has the tickets of large frames, from earlier steps, that nobody needs any more.
	// The driver takes out those that it has not begun to send, and reports each of them with
	// InWithdrawn.
	Withdrawn []uint64
}

// Large is a frame with a large value. The driver sends it in chunks, between the frames of Buf and
// those of later steps. It reports with InMoved that chunks are moving, and with InLeft that the
// last one was sent.
type Large struct {
	Head  Range  // in Lane.Heads: the frame without its value (wire.AppendUnsealed)
	Value []byte // nobody changes it any more
}

// Handshake is a frame for a connection that has no session yet.
type Handshake struct {
	Link  LinkID
	Close bool  // close the connection once the frame is sent
	Bytes Range // in Effects.Bytes
}

// Close asks the driver to close a connection. When the connection's reader has ended, the driver
// reports InLinkDown.
type Close struct {
	Link   LinkID
	Reason string // constant text, for the log
}

// JournalOp writes or deletes one row of the journal, or deletes a range of rows. Key, End and
// Value are in Effects.JournalBytes.
type JournalOp struct {
	Delete bool
	Key    Range
	End    Range // if not empty: delete the rows from Key up to but not including End
	Value  Range
	Shared []byte // if not nil, the value: a large one, which nobody changes any more
}

// JournalRead asks for one row of the journal. An InJournalRow with the same token answers it. Such
// answers may come in any order.
type JournalRead struct {
	Token uint64
	Key   Range // in Effects.JournalBytes
}

// EventKind says what has happened.
type EventKind uint8

// The kinds of events, and the fields of Event that each uses.
const (
	EventServerReady      EventKind = iota // Server, N = notes that it is owed: a session began
	EventServerAway                        // Server: it has no session any more
	EventServerInSync                      // Server: it is owed nothing, and not slow
	EventServerBehind                      // Server: it is owed something, or slow
	EventServerRefused                     // Server, N = wire.Refusal: one side refused a session
	EventServerWiped                       // Server: it came back with another volume
	EventServerRolledBack                  // Server, N = batches that its volume has lost
	EventOwed                              // Server, DB, Partition: the server is owed a write
	EventBuffered                          // DB, Partition: only the journal has a write
	// EventEarlyCorrection uses Server, DB and Partition: early correction or the sweep has sent the server a
	// record that it was owed. It has confirmed that, so the note has ended for it. If the sweep
	// has written the record there, N is the length of the value in bytes, else 0.
	EventEarlyCorrection
	// EventLateCorrection uses Server, DB and Partition: the server lacked the newest record of a
	// key, and has it now. A read or the sweep has written it there, and N is the length of the
	// value in bytes. Or early correction has, although the server was not owed it: then N is 0. If
	// the sweep has ended a note by that, there is an EventEarlyCorrection instead.
	EventLateCorrection
	EventFilled          // Server, Partition, N = bytes: the server was sent records in pages
	EventLost            // DB, Partition, Version: no copy has the record that was owed
	EventCleanLost       // Server, N = partitions that have lost their last unmarked copy
	EventCollapsed       // Partition, N = notes that became marks
	EventDirty           // Server, N = partitions that were marked
	EventClean           // Server, Partition: a mark ended
	EventSweepDifference // Partition: its copies differ
	EventConverged       // N = when the copies were last proved equal, in expiry time
	EventDiverged        // N = likewise
	EventFlush           // DB, Version: the database was emptied
	EventRotten          // Server, DB, Partition: a server has a damaged record
	EventRottenRow       // DB, Partition: the journal has one
	EventJournalFailed
	EventPause     // N = milliseconds without a step: the router itself stood still
	EventClockLeap // N = milliseconds by which the wall clock was set; no record expires by it
	// EventServerSlow uses Server: nothing waits for it any more. N is how many milliseconds its
	// answers take, if that is far longer than those of others. If N is 0, it misses deadlines.
	EventServerSlow
	EventServerKeepsUp  // Server: it is no longer slow
	EventServerFull     // Server: it has no room for new records
	EventServerHasRoom  // Server: it has room again
	EventFenced         // Server, N = standing.Fenced: it shows that this router must not serve
	EventAdopted        // N = the new epoch: servers of a lost or older journal were taken over
	EventResized        // N = copies that have joined: all are where the latest wish wants them
	EventNothingToAdopt // an adoption was asked for, but the servers know this journal, or are new
	EventScrubbed       // N = values that the pass has verified: a scrub pass is complete
	EventUnrepaired     // Server, Partition, N = corrupt values that could not be repaired
)

// Event is something that happened, for logs and metrics.
type Event struct {
	Kind      EventKind
	DB        kv.DB
	Partition kv.Partition
	Server    placement.Server
	N         int64
	Version   kv.Version
}

// Change is what a client's command has done to a key. It is told once the write is settled, and
// before the command is answered. Commands that somebody wants to know of have the flag
// command.Notify: see Effects.NotifyFlags.
type Change struct {
	command.Change
	Before int // it is told before this reply, by its place in Effects.Replies
	Conn   ConnID
	DB     kv.DB
	Key    Range // in Effects.Bytes
	TTL    int64 // milliseconds until the key expires; 0: it does not
	// Doubtful means that nobody knows whether the key was changed.
	Doubtful bool
	// All means that all keys of DB were deleted. If Doubtful is set too, any key of any database may
	// have changed.
	All bool
	// More means that the next change is the same for another database.
	More bool
}

// Effects is what a step asks its driver to do. The caller owns it and reuses it: Reset, then Step.
type Effects struct {
	Replies       []Reply
	Bytes         []byte // of replies and handshakes
	Lanes         []Lane // by server number
	Handshakes    []Handshake
	Closes        []Close
	Journal       []JournalOp
	JournalReads  []JournalRead
	JournalBytes  []byte // keys and values of Journal, keys of JournalReads
	JournalSeq    uint64 // sequence number of the last JournalOp; 0: this step has none
	LayoutChanged bool   // among them is where the copies are, which release 0.1.0 can't read
	Events        []Event
	Changes       []Change
	Expired       int64 // keys that servers have removed because they had expired
	Evicted       int64 // keys that were deleted because of Limit
	// Held counts one copy of the live keys of all databases, as of the servers' last heartbeats.
	Stored wire.Keyspace
	TickAt int64 // when the next InTick is due, as Now.Mono; a later step may change it

	// NotifyFlags is set by the driver before a step: command.Notify if somebody wants to know what clients
	// change, with command.Looked if it matters whether a key is new. The requests of the step get
	// these flags.
	NotifyFlags command.Flag
	// Limit is set by the driver before a step too.
	Limit Limit
}

// Limit is how much the store may hold, and what happens when it holds more.
type Limit struct {
	Bytes   int64 // of the keys and values of one copy; 0: no limit
	Policy  wire.Policy
	Samples int // of so many keys that are looked at, about one is evicted
}

// Evicts reports whether there are keys that may go. If not, writes are to be refused.
func (l *Limit) Evicts(held *wire.Keyspace) bool {
	return l.Policy != wire.NoEviction && (l.Policy&wire.OnlyVolatile == 0 || held.Expires > 0)
}

// full reports whether a key and a value of one byte each would be too much.
func (l *Limit) full(held *wire.Keyspace) bool { return l.Bytes > 0 && int64(held.Bytes)+2 > l.Bytes }

// Refuses reports whether clients may write nothing that takes memory.
func (l *Limit) Refuses(held *wire.Keyspace) bool { return l.full(held) && !l.Evicts(held) }

// Reset empties e. It keeps the memory for reuse.
func (e *Effects) Reset() {
	e.Replies, e.Bytes = e.Replies[:0], e.Bytes[:0]
	for i := range e.Lanes {
		l := &e.Lanes[i]
		clear(l.Large)
		l.Buf, l.Heads, l.Large, l.Withdrawn = l.Buf[:0], l.Heads[:0], l.Large[:0], l.Withdrawn[:0]
	}
	e.Handshakes, e.Closes = e.Handshakes[:0], e.Closes[:0]
	e.Journal, e.JournalReads = e.Journal[:0], e.JournalReads[:0]
	e.JournalBytes, e.JournalSeq, e.LayoutChanged = e.JournalBytes[:0], 0, false
	e.Events, e.Changes, e.Expired, e.Evicted = e.Events[:0], e.Changes[:0], 0, 0
}

// Base is what every part of the core needs: the settings, the time, and the effects of the step
// under way. All parts share one.
type Base struct {
	Config  Config
	Layout  *placement.Layout // where the copies are
	Places  *placement.Places // of Layout
	Effects *Effects          // of the step under way; nil between steps
	Time    Timekeeper
	Serves  bool // requests and servers may be let in
	Failed  bool // the journal failed and takes nothing any more: see internal/coord/journal_failure.go
}

// Event adds an event to the effects of the step.
func (c *Base) Event(ev Event) { c.Effects.Events = append(c.Effects.Events, ev) }

// Env is what commands are told besides the record and their arguments.
func (c *Base) Env() command.Env {
	return command.Env{
		Now: c.Time.Expiry, Apart: c.Time.offset(), MaxValue: c.Config.MaxValue, LFU: c.Effects.Limit.Policy.By() == wire.LFU,
	}
}

// AllCopies is the set of all copies of a partition.
func (c *Base) AllCopies(p kv.Partition) reqtable.Copies { return reqtable.Copies(c.Places[p].Used) }
