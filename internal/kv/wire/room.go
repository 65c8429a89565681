package wire

import "github.com/distributedstorage/ds/internal/kv"

// Room says which records a server has room for. It is the Code of a HeartbeatReply.
type Room uint8

// The levels of Room.
const (
	RoomAvailable Room = 0 // for all records
	RoomLow       Room = 1 // for deletes, and for records not longer than those they replace
	Full          Room = 2 // for none
)

// Takes reports whether there is room for the record next, which would replace held.
func (r Room) Takes(next, held kv.Head) bool {
	if r == RoomLow {
		return next.Kind == kv.Tombstone || held.Exists() && next.Length <= held.Length
	}
	return r == RoomAvailable
}
