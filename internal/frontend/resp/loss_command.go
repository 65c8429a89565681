package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// loss reports the known losses of data. With ACKNOWLEDGE it then removes them from the status.
//
//	DS LOSS [ACKNOWLEDGE]
func (h *dsHandler) loss(c *call) {
	switch {
	case len(c.argv) == 2:
		c.submit(step.OpLoss, nil)
	case len(c.argv) == 3 && command.EqualFold(c.argv[2], "acknowledge"):
		c.submit(step.OpLoss, nil).Value = []byte{1}
	default:
		c.fail(command.ErrSyntax)
	}
}

func appendLoss(b []byte, l *status.Loss, resp3 bool) []byte {
	b = appendMap(b, 3, resp3)
	b = appendInt(appendBulkString(b, "count"), int64(l.Count))
	b = appendInt(appendBulkString(b, "at"), l.At)
	return appendBulkString(appendBulkString(b, "cause"), l.Cause)
}
