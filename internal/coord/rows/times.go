package rows

import "encoding/binary"

// Times is what the rows say of the time, and when they came to a machine, in milliseconds of its steady
// clock. So another machine can go on with the time of the core that wrote them.
type Times struct{ mark, came int64 }

// Note takes a row, if it is about the time.
func (t *Times) Note(key, value []byte, now int64) {
	if len(key) != 1 {
		return
	}
	switch key[0] {
	case MetaKey[0]:
		if m, ok := DecodeMeta(value); ok {
			*t = Times{m.Mark, now}
		}
	case MarkKey[0]:
		if len(value) == 8 && int64(binary.LittleEndian.Uint64(value)) > t.mark {
			t.mark, t.came = int64(binary.LittleEndian.Uint64(value)), now
		}
	}
}

// Wall is the wall clock of the core that wrote the rows, in Unix milliseconds, as it has gone on by this
// machine's steady clock; 0: no row has told. How far that clock was off is in the rows, whenever they came.
func (t *Times) Wall(now int64, rows Stored) int64 {
	if *t == (Times{}) {
		return 0
	}
	return t.mark + rows.Apart() + now - t.came
}
