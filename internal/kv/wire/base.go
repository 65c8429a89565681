package wire

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
)

// Base names the record to whose value the delta of an Apply refers. The version alone would not, because a router
// on an outdated journal may assign one again.
type Base struct {
	Version  kv.Version
	Checksum uint64
}

// BaseSize is the length of an encoded Base in bytes.
const BaseSize = kv.VersionSize + 8

// BaseOf returns the Base that names a record.
func BaseOf(h kv.Head) Base { return Base{h.Version, h.Checksum} }

// Append encodes b in BaseSize bytes.
func (b Base) Append(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(b.Version.Append(dst), b.Checksum)
}

// CutBase splits the Value of an Apply with Frame.Delta. The result is zero if that is too short.
func CutBase(value []byte) (b Base, delta []byte) {
	if len(value) < BaseSize {
		return b, nil
	}
	return Base{kv.DecodeVersion(value), binary.LittleEndian.Uint64(value[kv.VersionSize:])}, value[BaseSize:]
}
