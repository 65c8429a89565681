package resp

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// scrub reports the progress of the scrub. With START it first begins an unthrottled pass.
//
//	DS SCRUB [START]
func (h *dsHandler) scrub(c *call) {
	switch {
	case len(c.argv) == 2:
		c.submit(step.OpScrub, nil)
	case len(c.argv) == 3 && command.EqualFold(c.argv[2], "start"):
		c.submit(step.OpScrub, nil).Value = []byte{1}
	default:
		c.fail(command.ErrSyntax)
	}
}

func appendScrub(b []byte, s *status.Scrub, resp3 bool) []byte {
	b = appendMap(b, 6, resp3)
	b = appendBool(appendBulkString(b, "running"), s.Running)
	b = appendInt(appendBulkString(b, "verified"), int64(s.Verified))
	b = appendInt(appendBulkString(b, "copies"), int64(s.Copies))
	b = appendBulkString(appendBulkString(b, "waits"), s.Waits)
	b = appendScrubPass(appendBulkString(b, "current"), &s.Current, resp3)
	return appendScrubPass(appendBulkString(b, "last"), &s.Last, resp3)
}

func appendScrubPass(b []byte, p *status.ScrubPass, resp3 bool) []byte {
	b = appendMap(b, 7, resp3)
	b = appendInt(appendBulkString(b, "number"), int64(p.Number))
	b = appendInt(appendBulkString(b, "started"), p.Started)
	b = appendInt(appendBulkString(b, "finished"), p.Finished)
	b = appendInt(appendBulkString(b, "values"), int64(p.Values))
	b = appendInt(appendBulkString(b, "bytes"), int64(p.Bytes))
	b = appendInt(appendBulkString(b, "repaired"), int64(p.Repaired))
	return appendInt(appendBulkString(b, "unrepaired"), int64(p.Unrepaired))
}
