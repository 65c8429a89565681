package replica

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/digest"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// LSN is the number of a batch of writes, also called the apply sequence. It rises by one with each
// batch. It is stored with the data, so it survives restarts.
type LSN uint64

// Store is what a replica needs of its volume. Only one goroutine at a time may call it, with one
// exception: Sync may run at the same time as the other methods, but not twice at once. After an
// error of Apply, Sync or SetIdentity the store must be closed, opened again and verified.
type Store interface {
	// Identity is what the volume has stored about itself; zero for an empty volume.
	Identity() Identity
	// SetIdentity replaces the identity and syncs it.
	SetIdentity(Identity) error

	// Apply writes each record of the batch that is newer than the one in the store (see
	// kv.Head.Compare). The batch is written as a whole or not at all. outcomes must be as long as
	// batch; Apply says there what became of each write. A record at or below the flush version of
	// its database is not written, nor is one that there is no room for.
	//
	// Apply does not wait for the disk. After it returns, the batch survives the end of the
	// process. It survives a power loss once Sync has returned its LSN or a higher one.
	Apply(batch []Write, outcomes []Outcome) (LSN, error)
	// Flush removes all records of the database up to the version, and remembers the version. It is
	// on disk when Sync says so, as with Apply.
	Flush(db kv.DB, version kv.Version) (LSN, error)
	// Flushed is the version up to which the database was flushed; zero if it never was.
	Flushed(db kv.DB) kv.Version
	// Layout is what SetLayout was last given; empty if it never was.
	Layout() []byte
	// SetLayout remembers where the router's copies are (placement.Layout), in the place of what it was given
	// before. It is on disk when Sync says so, as with Apply.
	SetLayout(layout []byte) (LSN, error)
	// Sync writes everything applied so far to the disk, and returns the highest LSN that is safe
	// there.
	Sync() (LSN, error)

	// Touch is told which keys the next reads will be about. It changes nothing. Most of what such a
	// call costs is waiting for the memory that knows the key; here a store can wait for all of them
	// at once.
	Touch(keys []Touched)
	// Head returns a record's head, from memory, and the LSN of the batch that wrote it. The LSN is
	// 0 if the record was there when the store was opened. Of a record that is billions of batches
	// old it may be that of a later one.
	Head(db kv.DB, key []byte) (kv.Head, LSN)
	// Use is Head, and how the record is used. counts says that this is a use itself. The store may
	// forget all uses when it is opened.
	Use(db kv.DB, key []byte, counts bool) (kv.Head, LSN, kv.Used)
	// Clock tells the store, for Use, how many seconds ago it was opened.
	Clock(seconds uint32)
	// Read appends the value to dst after checking it. If the checksum is wrong, the status is
	// wire.StatusRotten, and from then on Apply accepts the same version again. If the disk can't
	// be read, the status is wire.StatusFailed.
	Read(db kv.DB, key, dst []byte) (kv.Head, []byte, LSN, wire.Status)
	// ReadNow is Read, but does not wait for the disk. If it would have to, the status is StatusLater,
	// and from wants the value. Once from has read it, ReadNow finds it there.
	ReadNow(db kv.DB, key, dst []byte, from *Fetch) (kv.Head, []byte, LSN, wire.Status)
	// Verify checks the value as it is on the disk, bypassing all caches. It returns StatusLater as ReadNow
	// does. After wire.StatusRotten or wire.StatusFailed, Apply accepts the same version again.
	Verify(db kv.DB, key []byte, from *Fetch) wire.Status
	// Scan appends records of the partition to dst, encoded by wire.AppendEntry. They are ordered
	// by database, hash and key, and begin after the cursor. Scan stops when it has appended
	// maxBytes, but not before the first record. more reports whether there are others. lsn is that
	// of the latest batch.
	Scan(p kv.Partition, after kv.Cursor, dst []byte, maxBytes int) (page []byte, more bool, lsn LSN)
	// Digest is the digest of the partition's records. It matches them after any crash.
	Digest(p kv.Partition) digest.Digest
	// Totals returns the number of live records and the highest version held.
	Totals() (live uint64, highest kv.Version)
	// Keyspace counts the live records of each database that has any, and their bytes, in the order
	// of the databases. It counts in a set of partitions: see wire.Counts.
	Keyspace(partitions []byte) []wire.Keyspace
	// Room says what the store has room for.
	Room() Room
	// Keep does what the latest Apply has left for later, so that its sync can begin first. It need not be
	// called.
	Keep()
	// Tidy does a piece of what no request waits for, and tells what is left to do.
	Tidy() Maintenance
	// LSN is that of the latest batch.
	LSN() LSN
	// Advance raises the LSN to at least the given one. It is on disk when Sync says so, as with
	// Apply.
	Advance(to LSN) (LSN, error)

	// Forget removes the partition's records that past describes. It is on disk when Sync says so,
	// as with Apply.
	Forget(p kv.Partition, past kv.GCHorizon) (LSN, error)
	// Soonest is a time in Unix milliseconds before which Forget would find nothing in the
	// partition. It may be earlier than necessary. It is 0 if there are tombstones, and
	// math.MaxInt64 if no record expires.
	Soonest(p kv.Partition) int64
	// Remove takes a record out as if it had never been written. Tests use it to lose a key on
	// purpose.
	Remove(db kv.DB, key []byte) (LSN, error)
	// Close releases the volume. It does not sync.
	Close() error
}

// StatusLater is what ReadNow gives for a value that has to come from the disk. No answer has it.
const StatusLater wire.Status = 255

// Identity is what a volume stores about itself.
type Identity struct {
	Cluster         kv.ID // zero until the first session
	Store           kv.ID // id of the volume, made when it is first opened
	Number          placement.Server
	Geometry        placement.Geometry // zero until the first session
	Epoch           uint64             // highest epoch of a router that was accepted (its fencing token)
	Journal         kv.ID
	JournalSequence uint64
}

// Room says what a store has room for, and how much of its limits is used.
type Room struct {
	For          wire.Room
	Memory, Disk uint16 // in thousandths of the limit
	Space        wire.Space
}

// Touched is a key that is about to be used.
type Touched struct {
	DB    kv.DB
	Hash  kv.Hash
	Value bool // its value will be read, or replaced
}

// Write is one record to apply.
type Write struct {
	DB    kv.DB
	Head  kv.Head
	Key   []byte
	Value []byte
}

// Outcome says what became of a Write.
type Outcome struct {
	Code wire.Outcome
	Prev kv.Head // of the record that was there before
	Head kv.Head // of the record that is there now
}

// Maintenance is what a store has left to do beside requests.
type Maintenance uint8

// Nothing; what makes reads a little faster; what writes need, for the disk is short of room.
const (
	NoChores Maintenance = iota
	Optional
	Urgent
)
