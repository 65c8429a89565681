package rows

import "encoding/binary"

// RowClock tracks the expiry time in replicated rows, and their arrival on the local monotonic clock, in
// milliseconds. With it, another machine can continue the clock of the core that wrote them.
type RowClock struct{ expiry, arrivedAt int64 }

// Observe updates the clock if the row carries a time.
func (t *RowClock) Observe(key, value []byte, now int64) {
	if len(key) != 1 {
		return
	}
	switch key[0] {
	case MetaKey[0]:
		if m, ok := DecodeMeta(value); ok {
			*t = RowClock{m.ExpiryTime, now}
		}
	case ExpiryTimeKey[0]:
		if len(value) == 8 && int64(binary.LittleEndian.Uint64(value)) > t.expiry {
			t.expiry, t.arrivedAt = int64(binary.LittleEndian.Uint64(value)), now
		}
	}
}

// Wall extrapolates the writing core's wall clock by the local monotonic clock, in Unix milliseconds. It
// returns 0 if no row has carried a time. The wall offset comes from the stored rows, whenever they
// arrived.
func (t *RowClock) Wall(now int64, rows Stored) int64 {
	if *t == (RowClock{}) {
		return 0
	}
	return t.expiry + rows.WallOffset() + now - t.arrivedAt
}
