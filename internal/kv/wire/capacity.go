package wire

import "github.com/distributedstorage/ds/internal/kv"

// Capacity indicates which writes a server has space for. It is the Code of a HeartbeatReply.
type Room uint8

// Capacity levels.
const (
	RoomAvailable Room = 0 // all writes
	RoomLow       Room = 1 // only deletes, and overwrites that do not grow the value
	Full          Room = 2 // no writes
)

// Admits reports whether the server has space to replace the record held with next.
func (r Room) Takes(next, held kv.Head) bool {
	if r == RoomLow {
		return next.Kind == kv.Tombstone || held.Exists() && next.Length <= held.Length
	}
	return r == RoomAvailable
}
