package status

import (
	"errors"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// State is a server's replication state, as seen by the router.
type State uint8

// The states. Metrics show them as these numbers.
const (
	Away   State = iota // down: it has no session
	Behind              // connected, but slow or with pending replication
	InSync              // connected, up to date and not slow
)

// String returns the state's name in DS SERVERS.
func (s State) String() string {
	switch s {
	case Behind:
		return "behind"
	case InSync:
		return "in-sync"
	}
	return "away"
}

// ServerStatus is one server's entry in DS SERVERS.
type ServerStatus struct {
	Number placement.Server
	State  State
	Owed   uint64 // hints: keys whose newest record it lacks
	Dirty  uint32 // dirty partitions, in which it may lack anything
	Keys   uint64 // live keys as of the last heartbeat; meaningless while it is down
	Store  kv.ID  // zero: it never had a session
	Since  int64  // when State last changed, in Unix milliseconds
	Slow   bool   // requests avoid it if another replica suffices
	Spare  bool   // it has no replicas, and the target layout gives it none

	// As of the last heartbeat; meaningless while the server is down.
	Room         wire.Capacity
	Memory, Disk uint16 // used, in thousandths of the limit

	// StopAfter is a bitmap of the servers that must be in sync before this one can stop without affecting
	// clients. It includes the server itself if some of its keys have no other replica.
	StopAfter uint64

	Zone, Host string // as last reported; empty if it has none
}

// Convergence is the reply to DS CONVERGED: whether all replicas are equal, and if not, why.
type Convergence struct {
	Converged bool
	Owed      uint64 // request table entries: keys that some replica lacks; 0 if all are writes in flight
	Dirty     uint32 // dirty flags, one per server and partition
	Buffered  uint64 // entries that no server has acknowledged
	Shrunk    uint64 // entries whose value the journal has dropped because a server has it
	Table     uint64 // memory of the request table, in bytes
	ProvedAt  int64  // when all replicas were last verified equal, in Unix milliseconds; 0 if not since startup
}

// CopyStatus is one replica's entry in DS WHY.
type CopyStatus struct {
	Server placement.Server
	Zone   string // the server's zone; empty if it has none
	State  State
	Known  bool // the replica responded; otherwise Head is meaningless
	Owed   bool // it has a hint for the key, or the partition is dirty
	Head   kv.Head
}

// Why is the reply to DS WHY: each replica's record of a key.
type Why struct {
	Home     placement.Server // the server of the first replica
	Buffered bool             // the newest record is only in the buffer
	Copies   []CopyStatus
}

var errShort = errors.New("status is truncated")

// BoolByte encodes a bool: 1 for true, 0 for false.
func BoolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}
