package resp

import (
	"bytes"
	"strconv"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// random answers RANDOMKEY. It is a SCAN for a few keys from a random position, of which it draws
// one. If there are not so many up to the end, it goes on from the first position. So of two keys each
// is drawn often, however far apart their hashes are.
type random struct {
	scan
	draw  uint64
	again bool
}

// randomCount is how many keys one is drawn from, if there are so many.
const randomCount = 8

func (h *keyspaceHandler) randomKey(c *call) {
	f := &random{scan: newScan(randomCount, c.client)}
	f.from = kv.HashKey(c.client.DB, strconv.AppendInt(nil, h.clock.Micros(), 10))
	f.draw = uint64(f.from)
	c.startMultiRound(f)
}

func (c *random) handleResponse(r *step.Reply, part int, body []byte) bool {
	if !c.scan.handleResponse(r, part, body) {
		return false
	}
	if c.found >= c.count || c.fault != fault.OK || c.again {
		return true
	}
	c.from, c.width, c.ready, c.again = 0, 1, true, true
	return false
}

func (c *random) render(b []byte, resp3 bool) []byte {
	switch {
	case c.fault != fault.OK:
		return appendFault(b, c.fault)
	case c.n == 0:
		return appendNull(b, resp3)
	}
	for rest, left := c.body, c.draw%uint64(c.n); ; left-- {
		line := bytes.IndexByte(rest, '\n') + 1 // $length
		length, _ := strconv.Atoi(string(rest[1 : line-2]))
		key := rest[:line+length+2]
		if left == 0 {
			return append(b, key...)
		}
		rest = rest[len(key):]
	}
}
