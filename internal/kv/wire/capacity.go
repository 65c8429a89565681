package wire

import "github.com/distributedstorage/ds/internal/kv"

// Capacity indicates which writes a server has space for. It is the Code of a HeartbeatReply.
type Capacity uint8

// Capacity levels.
const (
	CapacityAvailable Capacity = 0 // all writes
	CapacityLow       Capacity = 1 // only deletes, overwrites that do not grow the value, and see Frame.Drains
	CapacityFull      Capacity = 2 // no writes
)

// Admits reports whether the server has space to replace the record held with next.
func (r Capacity) Admits(next, held kv.Head) bool {
	if r == CapacityLow {
		return next.Kind == kv.Tombstone || held.Exists() && next.Length <= held.Length
	}
	return r == CapacityAvailable
}
