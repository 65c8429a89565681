package status

import (
	"encoding/binary"
	"errors"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// State is how a server stands with the router.
type State uint8

// The states. Metrics show them as these numbers.
const (
	Away   State = iota // without a session
	Behind              // connected, but owed something or slow
	InSync              // connected, owed nothing and not slow
)

// String is the state's name in DS SERVERS.
func (s State) String() string {
	switch s {
	case Behind:
		return "behind"
	case InSync:
		return "in-sync"
	}
	return "away"
}

// ServerStatus is what DS SERVERS says about one server.
type ServerStatus struct {
	Number placement.Server
	State  State
	Owed   uint64 // notes: keys of which it lacks the newest record
	Dirty  uint32 // marked partitions, in which it may lack anything
	Keys   uint64 // live keys as of the last heartbeat; meaningless while it is away
	Store  kv.ID  // zero: it never had a session
	Since  int64  // when State last changed, in Unix milliseconds
	Slow   bool   // nothing waits for it if another copy will do
	Spare  bool   // it has no copies, and is to have none

	// As of the last heartbeat; meaningless while it is away.
	Room         wire.Room
	Memory, Disk uint16 // used, in thousandths of the limit

	// StopAfter is the servers that must be in sync before this one can stop and no client notices,
	// one bit each; itself if some of its keys have no other copy.
	StopAfter uint64

	Zone string // empty: one of its own
}

// Convergence is the answer to DS CONVERGED: whether all copies are equal, and if not, why.
type Convergence struct {
	Converged bool
	Owed      uint64 // notes: keys that one or several copies are owed
	Dirty     uint32 // marks, one for each server and partition
	Buffered  uint64 // notes whose record no server has confirmed
	Shrunk    uint64 // notes whose record only a server has: the journal has let go of it
	Table     uint64 // memory that the notes take, in bytes
	ProvedAt  int64  // when all was last proved equal, in Unix milliseconds; 0: not since the start
}

// CopyStatus is what DS WHY says about one copy of a key.
type CopyStatus struct {
	Server placement.Server
	Zone   string // of the server; empty: one of its own
	State  State
	Known  bool    // the copy has answered; otherwise Head means nothing
	Owed   bool    // it is owed the key, or its whole partition
	Head   kv.Head // of the record that it has
}

// Why is the answer to DS WHY: what each copy has of a key.
type Why struct {
	Home     placement.Server // the server of the first copy
	Buffered bool             // no server has confirmed the newest record: the journal has it
	Copies   []CopyStatus
}

var errShort = errors.New("status is truncated")

// AppendServers encodes a list of ServerStatus.
func AppendServers(dst []byte, list []ServerStatus) []byte {
	for i := range list {
		s := &list[i]
		dst = binary.LittleEndian.AppendUint16(dst, uint16(s.Number))
		dst = append(dst, byte(s.State))
		dst = binary.LittleEndian.AppendUint64(dst, s.Owed)
		dst = binary.LittleEndian.AppendUint32(dst, s.Dirty)
		dst = binary.LittleEndian.AppendUint64(dst, s.Keys)
		dst = append(dst, s.Store[:]...)
		dst = binary.LittleEndian.AppendUint64(dst, uint64(s.Since))
		dst = append(dst, BoolByte(s.Slow), byte(s.Room))
		dst = binary.LittleEndian.AppendUint16(dst, s.Memory)
		dst = binary.LittleEndian.AppendUint16(dst, s.Disk)
		dst = binary.LittleEndian.AppendUint64(dst, s.StopAfter)
		dst = appendText(append(dst, BoolByte(s.Spare)), s.Zone)
	}
	return dst
}

// DecodeServers reads what AppendServers wrote. It returns an error if the end is missing.
func DecodeServers(b []byte) ([]ServerStatus, error) {
	const size = 2 + 1 + 8 + 4 + 8 + 16 + 8 + 2 + 4 + 8 + 1
	var list []ServerStatus
	for len(b) > 0 {
		zone, rest, ok := cutText(b, size)
		if !ok {
			return nil, errShort
		}
		s := ServerStatus{
			Number: placement.Server(binary.LittleEndian.Uint16(b)), State: State(b[2]), Owed: binary.LittleEndian.Uint64(b[3:]),
			Dirty: binary.LittleEndian.Uint32(b[11:]), Keys: binary.LittleEndian.Uint64(b[15:]), Since: int64(binary.LittleEndian.Uint64(b[39:])), Slow: b[47] == 1,
			Room: wire.Room(b[48]), Memory: binary.LittleEndian.Uint16(b[49:]), Disk: binary.LittleEndian.Uint16(b[51:]),
			StopAfter: binary.LittleEndian.Uint64(b[53:]), Spare: b[61] == 1, Zone: zone,
		}
		copy(s.Store[:], b[23:])
		list, b = append(list, s), rest
	}
	return list, nil
}

// AppendConvergence encodes c.
func AppendConvergence(dst []byte, c *Convergence) []byte {
	dst = append(dst, BoolByte(c.Converged))
	dst = binary.LittleEndian.AppendUint64(dst, c.Owed)
	dst = binary.LittleEndian.AppendUint32(dst, c.Dirty)
	dst = binary.LittleEndian.AppendUint64(dst, c.Buffered)
	dst = binary.LittleEndian.AppendUint64(dst, c.Shrunk)
	dst = binary.LittleEndian.AppendUint64(dst, c.Table)
	return binary.LittleEndian.AppendUint64(dst, uint64(c.ProvedAt))
}

// DecodeConvergence reads what AppendConvergence wrote. It returns an error if the length is wrong.
func DecodeConvergence(b []byte) (Convergence, error) {
	if len(b) != 1+8+4+8+8+8+8 {
		return Convergence{}, errShort
	}
	return Convergence{
		Converged: b[0] == 1, Owed: binary.LittleEndian.Uint64(b[1:]), Dirty: binary.LittleEndian.Uint32(b[9:]),
		Buffered: binary.LittleEndian.Uint64(b[13:]), Shrunk: binary.LittleEndian.Uint64(b[21:]), Table: binary.LittleEndian.Uint64(b[29:]),
		ProvedAt: int64(binary.LittleEndian.Uint64(b[37:])),
	}, nil
}

// AppendWhy encodes w.
func AppendWhy(dst []byte, w *Why) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, uint16(w.Home))
	dst = append(dst, BoolByte(w.Buffered))
	for i := range w.Copies {
		c := &w.Copies[i]
		dst = binary.LittleEndian.AppendUint16(dst, uint16(c.Server))
		dst = append(dst, byte(c.State), BoolByte(c.Known), BoolByte(c.Owed))
		dst = appendText(c.Head.Append(dst), c.Zone)
	}
	return dst
}

// DecodeWhy reads what AppendWhy wrote. It returns an error if the end is missing.
func DecodeWhy(b []byte) (Why, error) {
	const size = 2 + 3 + kv.HeadSize
	if len(b) < 3 {
		return Why{}, errShort
	}
	w := Why{Home: placement.Server(binary.LittleEndian.Uint16(b)), Buffered: b[2] == 1}
	for b = b[3:]; len(b) > 0; {
		zone, rest, ok := cutText(b, size)
		if !ok {
			return Why{}, errShort
		}
		w.Copies = append(w.Copies, CopyStatus{
			Server: placement.Server(binary.LittleEndian.Uint16(b)), State: State(b[2]), Known: b[3] == 1, Owed: b[4] == 1,
			Head: kv.DecodeHead(b[5:]), Zone: zone,
		})
		b = rest
	}
	return w, nil
}

// appendText appends a text of at most 255 bytes, with its length before it.
func appendText(dst []byte, text string) []byte { return append(append(dst, byte(len(text))), text...) }

// cutText reads the text that begins at an offset, and returns what is behind it.
func cutText(b []byte, at int) (text string, rest []byte, ok bool) {
	if len(b) <= at || len(b) <= at+int(b[at]) {
		return "", nil, false
	}
	end := at + 1 + int(b[at])
	return string(b[at+1 : end]), b[end:], true
}

// BoolByte encodes a bool: 1 for true, 0 for false.
func BoolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}
