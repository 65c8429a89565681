package wire

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// The link protocols that this program speaks are those from the oldest to its own. The older ones
// are never taken away, so that servers and routers of different releases go on working together.
const (
	OldestProtocol  = 5 // of release 0.1.0
	SyncProtocol    = 6 // a Heartbeat says whether the server is in sync
	PlacesProtocol  = 7 // copies may move: a server takes any partition, remembers the layout, says its zone and its Census
	VerifyProtocol  = 8 // a server takes Verify
	ProtocolVersion = VerifyProtocol
)

// Header layout, little-endian:
//
//	0  u32 length   of everything after this field
//	4  u32 crc32c   (Castagnoli) of everything after this field
//	8  u32 sequence 1, 2, 3 … in each direction of a connection; chunks have their own
//	12 u8  type
//	13 u8  code     its meaning depends on the type
//	14 u8  flags
//	15 u8  zero
//	16 u64 ticket   the router's number for a request, repeated in the answer; 0 elsewhere
//	24 … body
const (
	HeaderSize   = 24
	lengthField  = 4
	checksumFrom = 8
)

const (
	// MaxFrame is the longest frame, in bytes: the largest page of a listing, with the longest
	// keys. A connection that announces a longer one is closed.
	MaxFrame = 4 << 20
	// LargeValue is the longest value, in bytes, that travels in a single frame. Longer ones travel
	// in chunks.
	LargeValue = 32 << 10
	// MaxValue is the longest value that can be sent, in bytes.
	MaxValue = 64 << 20
)

// Type is the type of a frame.
type Type uint8

// First come the frames of a session, in the order of a handshake. Then come the requests of the
// router, each followed by the server's answer. Fields are those of Frame.
const (
	Hello          Type = 1  // server → router: who I am, what I hold
	Welcome        Type = 2  // router → server: the session is accepted
	Refuse         Type = 3  // router → server: no session; Code = Refusal, Value = text
	Ready          Type = 4  // server → router: the session is on disk here, requests may come
	Goodbye        Type = 5  // router: the session ends; server: please end it
	Heartbeat      Type = 6  // router → server: Code = Synced or 0; Value = partitions whose keys count
	HeartbeatReply Type = 7  // server → router: Code = Room, Count = expired keys, Value = Census, Keyspaces
	Apply          Type = 8  // write if newer than what is there: DB, Key, Head, Value
	ApplyReply     Type = 9  // on disk unless Relaxed: Code = Outcome, Head = what is there now, Count
	Read           Type = 10 // DB, Key; Code = ReadHead, ReadFull or ReadSmall
	ReadReply      Type = 11 // Code = Status, Head, Used, Value (if the code of the Read asks for it)
	List           Type = 12 // Partition, DB, Hash + Key = cursor, Limit; Code = ListAll or ListDB
	ListReply      Type = 13 // Partition, Code = Status, More, Value = entries
	Digest         Type = 14 // Partition = first, Count = how many
	DigestReply    Type = 15 // Value = their digests
	Flush          Type = 16 // DB, Version: drop the database's records up to this version
	FlushReply     Type = 17 // on disk: those records are gone
	Probe          Type = 18 // write something that changes no record, and sync it
	ProbeReply     Type = 19 // on disk: Sequence
	Chunk          Type = 20 // a piece of an Apply or ReadReply whose value is large: see chunk.go
	Forget         Type = 21 // Partition, Past: remove the records that Past describes
	Fill           Type = 22 // Partition, Value = records: write those that are newer than what is there
	FillReply      Type = 23 // Code = FillPart or FillWhole, Sequence, Count = bytes of the values that were written
	Victims        Type = 24 // Code = Policy, Count = samples, Limit = bytes, Value = partitions: which keys should go
	VictimsReply   Type = 25 // Value = entries
	Layout         Type = 26 // Value = where the copies of all partitions are: see placement.Layout
	LayoutReply    Type = 27 // on disk: the server remembers it
	Verify         Type = 28 // Partition, DB, Hash + Key = cursor, Limit = bytes: check values on the disk
	VerifyReply    Type = 29 // More, next cursor, Count = values, Limit = bytes, Value = corrupt entries
)

// The bits of the flags byte.
const (
	flagRelaxed = 1
	flagUses    = 2
)

// Durability says what a server does before it confirms a client's write.
type Durability uint8

// The durabilities. With the last two, a confirmed write outlives the server's process, but a power
// loss can take it.
const (
	DurabilityAlways   Durability = 0 // it syncs its log
	DurabilityInterval Durability = 1 // it does not sync; a sync follows within SyncMillis
	DurabilityNone     Durability = 2 // it syncs only if the router asks for a synced answer
)

// DefaultSyncMillis is the time between syncs with DurabilityInterval, if the Welcome names none.
const DefaultSyncMillis = 1000

var durabilityNames = [...]string{"always", "interval", "none"}

// Known reports whether d is one of the constants.
func (d Durability) Known() bool { return int(d) < len(durabilityNames) }

// String is the name that settings use.
func (d Durability) String() string {
	if !d.Known() {
		return "unknown"
	}
	return durabilityNames[d]
}

// Relaxed reports whether clients' writes are confirmed before they are synced.
func (d Durability) Relaxed() bool { return d != DurabilityAlways }

// DefaultSilenceMillis is how long a server waits for a sign of life from the router before it
// closes the connection, if the Welcome names no time.
const DefaultSilenceMillis = 2000

// HandshakeMillis is how long each side waits for the other during a handshake. Both sync their
// disks twice in that time, and slow disks must be able to take part.
const HandshakeMillis = 20_000

// Synced is the Code of a Heartbeat to a server that is owed nothing and not slow, from SyncProtocol
// on.
const Synced uint8 = 1

// Code of a Read: what to answer with.
const (
	ReadHead  uint8 = 0 // the head only
	ReadFull  uint8 = 1
	ReadSmall uint8 = 2 // the value too, unless it is longer than LargeValue
)

// Code of a Forget.
const (
	ForgetSilently uint8 = 0
	ForgetCounting uint8 = 1 // the next HeartbeatReply says how many expired keys went
)

// Code of a List. A listing begins after the key at (DB, Hash, Key).
const (
	ListAll     uint8 = 0 // it goes on through the databases that follow
	ListDB      uint8 = 1 // it ends with the database
	ListRecords uint8 = 2 // as ListAll, and the ListReply has whole records: see NextRecord
)

// Code of a FillReply.
const (
	FillPart  uint8 = 0 // some of the records could not be written
	FillWhole uint8 = 1 // each record is there now, or a newer one is
)

// Status is the Code of a ReadReply or ListReply.
type Status = uint8

// The statuses. With Rotten and Failed the server can't say what the record is.
const (
	StatusOK     Status = 0
	StatusNone   Status = 1 // there is no record
	StatusRotten Status = 2 // the record is damaged: its checksum is wrong
	StatusFailed Status = 3 // the disk can't be read
)

// Outcome is the Code of an ApplyReply.
type Outcome = uint8

// The outcomes. With Failed and NoRoom, the server still needs the record. With all others it does
// not: it has the record or a newer one, or the database was flushed since.
const (
	Applied Outcome = 0
	Equal   Outcome = 1 // the same record was there already
	Newer   Outcome = 2 // a newer record was there and stays: see Head
	Flushed Outcome = 3 // the database was flushed at this version or a later one
	Failed  Outcome = 5 // the disk can't be written
	NoRoom  Outcome = 6 // the server has no room for it
)

// Refusal is the Code of a Refuse.
type Refusal = uint8

// The refusals. A refused server stays up, reports itself unhealthy with the reason, and tries
// again later.
const (
	WrongProtocol Refusal = 1
	WrongCluster  Refusal = 2
	WrongGeometry Refusal = 3
	WrongNumber   Refusal = 4
	NumberTaken   Refusal = 5
	StaleEpoch    Refusal = 6 // from a server: the router was replaced by another
	NotServing    Refusal = 7 // the router can't take servers yet
	WrongJournal  Refusal = 8 // the router's journal is not the one that the servers know
)

var refusals = [...]string{
	WrongProtocol: "another protocol", WrongCluster: "another cluster", WrongGeometry: "other geometry",
	WrongNumber: "another number", NumberTaken: "number taken", StaleEpoch: "stale epoch",
	NotServing: "the router is not serving", WrongJournal: "wrong journal",
}

// RefusalText describes a refusal in a few words.
func RefusalText(r Refusal) string {
	if int(r) < len(refusals) && refusals[r] != "" {
		return refusals[r]
	}
	return "unknown"
}

// Frame is any frame, decoded. Each type uses the fields that are named beside its constant. Byte
// slices point into the encoded frame.
type Frame struct {
	Type Type
	Code uint8
	More bool // ListReply, VerifyReply: there are more records
	// NoSync in a request says that the answer need not wait for a sync. In an answer, it says
	// that what it tells may not be synced.
	NoSync    bool
	Uses      bool // Read: a client uses the record, which the server remembers
	Own       bool // came in chunks: Key and Value can be kept, nobody else uses their memory
	DB        kv.DB
	Partition kv.Partition
	Seq       uint32
	Count     uint32 // ApplyReply: so many writes with the tickets that follow were applied as well
	Limit     uint32
	Memory    uint16 // HeartbeatReply: memory used, in thousandths of the limit
	Disk      uint16 // HeartbeatReply: disk space used, in thousandths of the limit
	RequestID uint64
	Sequence  uint64 // the server's apply sequence; HeartbeatReply: as far as it is synced
	Hash      kv.Hash
	Version   kv.Version
	GCHorizon kv.GCHorizon
	Head      kv.Head
	Used      kv.Used // ReadReply
	Key       []byte
	Value     []byte
	Piece     Piece    // Chunk
	Session   *Session // Hello, Welcome, Ready; nil elsewhere: it is large, and rare
}

// Session is the part of Hello, Welcome and Ready that introduces the two sides to each other.
//
// A Hello has everything but Durability and Router. A Welcome has everything but Store, Number,
// Lanes and Lane. A Ready has only ApplySequence and Zone.
type Session struct {
	Protocol        uint16 // Hello: the oldest that the server speaks; else that of the session
	Later           uint8  // Hello: how many protocols after that it speaks too
	Lanes, Lane     uint8  // number of parallel connections, and which this is
	Durability      Durability
	Number          placement.Server
	Router          uint16 // id of the router
	Geometry        placement.Geometry
	Cluster         kv.ID // zero in the Hello of an empty volume
	Store           kv.ID
	Journal         kv.ID      // Hello: the last that the server knew; Welcome: the router's
	JournalSequence uint64     // Hello: how far that journal was synced, as the server knew it
	Epoch           uint64     // Hello: the highest that the server knew; Welcome: the router's
	ApplySequence   uint64     // Hello: the volume's; Welcome: where to begin; Ready: done
	Highest         kv.Version // Hello: highest version of any record held
	SilenceMillis   uint32     // Welcome: after so much silence the router is gone; 0: default
	SyncMillis      uint32     // Welcome: between syncs with DurabilityInterval; 0: default
	Flushes         []byte     // Hello, Welcome: flush table: databases and versions, see AppendFlush
	Layout          []byte     // Hello: the latest that the server was sent; empty: none
	Zone            string     // Ready, from PlacesProtocol on: what the server fails together with; at most placement.MaxZone bytes
}

// Agreed is the latest protocol that this program and the sender of a Hello both speak, or 0.
func (s *Session) Agreed() uint16 { return s.agreed(OldestProtocol, ProtocolVersion) }

func (s *Session) agreed(oldest, newest uint16) uint16 {
	if p := min(newest, s.Protocol+uint16(s.Later)); p >= max(oldest, s.Protocol) {
		return p
	}
	return 0
}
