package status

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
)

// Format describes the store's format level. It is the reply to DS FORMAT.
type Format struct {
	Level  kv.FormatLevel
	Raised bool // by this request
	// Unmarked is the bitmap of the connected servers whose volumes have yet to record the level.
	Unmarked uint64
	// EditsLargeStrings means that clients have lately edited a string that a higher level would page.
	EditsLargeStrings bool
	// MaxValue limits an argument, and MaxString a string that is written in parts. Both are in bytes.
	MaxValue, MaxString int64
}

const formatSize = 3 + 3*8

// AppendFormat encodes f.
func AppendFormat(b []byte, f *Format) []byte {
	b = append(b, byte(f.Level), BoolByte(f.Raised), BoolByte(f.EditsLargeStrings))
	b = binary.LittleEndian.AppendUint64(b, f.Unmarked)
	b = binary.LittleEndian.AppendUint64(b, uint64(f.MaxValue))
	return binary.LittleEndian.AppendUint64(b, uint64(f.MaxString))
}

// DecodeFormat decodes the output of AppendFormat. It returns an error if b is truncated.
func DecodeFormat(b []byte) (Format, error) {
	if len(b) < formatSize {
		return Format{}, errShort
	}
	return Format{
		Level: kv.FormatLevel(b[0]), Raised: b[1] != 0, EditsLargeStrings: b[2] != 0, Unmarked: binary.LittleEndian.Uint64(b[3:]),
		MaxValue: int64(binary.LittleEndian.Uint64(b[11:])), MaxString: int64(binary.LittleEndian.Uint64(b[19:])),
	}, nil
}
