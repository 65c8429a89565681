package kv

import (
	"encoding/binary"
	"strconv"
)

// Version orders the writes to a key: a later write has a higher version.
//
// Versions do not depend on a clock. Each router start begins a new epoch, whose number is synced to the
// journal before the router serves any client. Writes are counted within the epoch. Therefore no version is
// assigned twice, and every record from an earlier epoch is older than any current write: version 3.1
// (epoch 3, write 1) is newer than 2.999.
type Version struct {
	// Seq holds the epoch in its upper bits and the write counter in its lower bits. See First.
	Seq uint64
	// Router is the ID of the router that assigned the version.
	Router uint16
}

// countBits is the width of the write counter. At a million writes per second it lasts 101 days.
const countBits = 43

// epochFormatBit is set in all epoch-based versions. Earlier releases used timestamps, which lack this bit
// and therefore sort as older.
const epochFormatBit = 1 << 63

// LastEpoch is the highest epoch. Its versions must end before First(LastEpoch + 1), which must not wrap.
const LastEpoch = (epochFormatBit-1)>>countBits - 1

// First returns the Seq just below the first version of an epoch.
func First(epoch uint64) uint64 { return epochFormatBit | epoch<<countBits }

// VersionSize is the length of an encoded version in bytes.
const VersionSize = 10

// IsZero reports whether v is unset.
func (v Version) IsZero() bool { return v == Version{} }

// Compare orders versions by epoch and count, then by router.
func (v Version) Compare(w Version) int {
	switch {
	case v.Seq != w.Seq:
		if v.Seq < w.Seq {
			return -1
		}
		return 1
	case v.Router != w.Router:
		if v.Router < w.Router {
			return -1
		}
		return 1
	}
	return 0
}

// Less reports whether v is older than w.
func (v Version) Less(w Version) bool { return v.Compare(w) < 0 }

// Epoch returns the epoch in which v was assigned, or 0 for a timestamp version from an earlier release.
func (v Version) Epoch() uint64 {
	if v.Seq < epochFormatBit {
		return 0
	}
	return (v.Seq &^ epochFormatBit) >> countBits
}

// String formats v as DS WHY shows it: epoch.count.router.
func (v Version) String() string {
	count := v.Seq
	if v.Seq >= epochFormatBit {
		count &= 1<<countBits - 1
	}
	return strconv.FormatUint(v.Epoch(), 10) + "." + strconv.FormatUint(count, 10) + "." + strconv.FormatUint(uint64(v.Router), 10)
}

// Append encodes v in ten bytes: seq, then router, little-endian.
func (v Version) Append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, v.Seq)
	return binary.LittleEndian.AppendUint16(dst, v.Router)
}

// DecodeVersion is the inverse of Version.Append. src must have at least VersionSize bytes.
func DecodeVersion(src []byte) Version {
	return Version{Seq: binary.LittleEndian.Uint64(src), Router: binary.LittleEndian.Uint16(src[8:])}
}
