package status

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv/placement"
)

// ResizeDo is what OpResize does.
type ResizeDo uint8

// It shows how far the wish has come; replaces it; shows what another one would come to; or has nothing
// begin to move until there is another one.
const (
	ResizeShow ResizeDo = iota
	ResizeBegin
	ResizePlan
	ResizeStop
)

// Resize is what OpResize asks for: servers 0 … Servers-1 but for those in Without, one bit each.
type Resize struct {
	Do          ResizeDo
	Servers     uint8 // 0: as before
	Duplication uint8 // SameDuplication: as before
	Without     uint64
}

// SameDuplication leaves the number of copies as it is.
const SameDuplication = 255

// AppendResize encodes r.
func AppendResize(b []byte, r Resize) []byte {
	return binary.LittleEndian.AppendUint64(append(b, byte(r.Do), r.Servers, r.Duplication), r.Without)
}

// DecodeResize reads what AppendResize wrote. It panics if that is malformed.
func DecodeResize(b []byte) Resize {
	return Resize{Do: ResizeDo(b[0]), Servers: b[1], Duplication: b[2], Without: binary.LittleEndian.Uint64(b[3:])}
}

// Resizing is the answer to DS RESIZE.
type Resizing struct {
	Wish    placement.Target
	Stopped bool
	Left    uint32 // copies that have still to move; at least 1 while anything is to be done
	Moved   uint32 // copies that have moved since the wish was made
	Bytes   uint64 // about how much has still to be sent
	Waits   string // why nothing moves; empty: something does, or nothing is left
	Refused string // why the wish was not taken; then the rest is as before
}

// AppendResizing encodes r.
func AppendResizing(b []byte, r *Resizing) []byte {
	b = binary.LittleEndian.AppendUint64(b, r.Wish.Servers)
	b = append(b, byte(r.Wish.Copies), BoolByte(r.Stopped))
	b = binary.LittleEndian.AppendUint32(b, r.Left)
	b = binary.LittleEndian.AppendUint32(b, r.Moved)
	b = binary.LittleEndian.AppendUint64(b, r.Bytes)
	return append(append(append(b, byte(len(r.Waits))), r.Waits...), r.Refused...)
}

// DecodeResizing reads what AppendResizing wrote. It returns an error if something is missing.
func DecodeResizing(b []byte) (r Resizing, err error) {
	const fixed = 8 + 2 + 4 + 4 + 8 + 1
	if len(b) < fixed || len(b) < fixed+int(b[fixed-1]) {
		return r, errShort
	}
	waits := fixed + int(b[fixed-1])
	return Resizing{
		Wish:    placement.Target{Servers: binary.LittleEndian.Uint64(b), Copies: int(b[8])},
		Stopped: b[9] == 1, Left: binary.LittleEndian.Uint32(b[10:]), Moved: binary.LittleEndian.Uint32(b[14:]),
		Bytes: binary.LittleEndian.Uint64(b[18:]), Waits: string(b[fixed:waits]), Refused: string(b[waits:]),
	}, nil
}
