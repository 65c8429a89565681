package resp

import (
	"math/bits"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// format reports the store's format level. With UPGRADE it first raises the level as far as it can.
//
//	DS FORMAT [UPGRADE]
func (h *dsHandler) format(c *call) {
	switch {
	case len(c.argv) == 2:
		c.submit(step.OpFormat, nil)
	case len(c.argv) == 3 && command.EqualFold(c.argv[2], "upgrade"):
		c.submit(step.OpFormat, nil).Value = []byte{1}
	default:
		c.fail(command.ErrSyntax)
	}
}

func appendFormat(b []byte, f *status.Format, resp3 bool) []byte {
	fields, hasLimits := 5, f.Level >= kv.LevelSites
	if hasLimits {
		fields += 2
	}
	b = appendMap(b, fields, resp3)
	b = appendInt(appendBulkString(b, "level"), int64(f.Level))
	b = appendInt(appendBulkString(b, "newest"), int64(kv.NewestLevel))
	b = appendBulkString(appendBulkString(b, "release"), f.Level.Traits().Release)
	b = appendBool(appendBulkString(b, "raised"), f.Raised)
	b = appendArray(appendBulkString(b, "unmarked"), bits.OnesCount64(f.Unmarked))
	for left := f.Unmarked; left != 0; left &= left - 1 {
		b = appendInt(b, int64(bits.TrailingZeros64(left)))
	}
	if hasLimits {
		b = appendInt(appendBulkString(b, "max-value"), f.MaxValue)
		b = appendInt(appendBulkString(b, "max-string"), f.MaxString)
	}
	return b
}
