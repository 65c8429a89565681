package resp

import (
	"strconv"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// randomKeyScan implements RANDOMKEY. It scans a few keys from a random position and picks one of them. If
// it reaches the end with too few, it wraps around to the start. So with only two keys each is picked
// often, however far apart their hashes are.
type randomKeyScan struct {
	scan
	draw    uint64
	wrapped bool
}

// randomKeySample is the number of keys to pick from, if that many exist.
const randomKeySample = 8

func (h *keyspaceHandler) randomKey(c *call) {
	f := &randomKeyScan{scan: newScan(randomKeySample, c.client)}
	f.span.From = kv.HashKey(c.client.DB, strconv.AppendInt(nil, c.wallMicros(h.clock), 10))
	f.draw = uint64(f.span.From)
	c.startMultiRound(f)
}

func (c *randomKeyScan) handleResponse(r *step.Reply, part int, body []byte) bool {
	if !c.scan.handleResponse(r, part, body) {
		return false
	}
	if c.found >= c.count || c.fault != fault.OK || c.wrapped {
		return true
	}
	c.span.From, c.last = 0, 0
	c.ready, c.wrapped = true, true
	return false
}

func (c *randomKeyScan) render(b []byte, resp3 bool) []byte {
	switch {
	case c.fault != fault.OK:
		return appendFault(b, c.fault)
	case c.n == 0:
		return appendNull(b, resp3)
	}
	for rest, left := c.body, c.draw%uint64(c.n); ; left-- {
		_, size := parseBulk(rest)
		key := rest[:size]
		if left == 0 {
			return append(b, key...)
		}
		rest = rest[len(key):]
	}
}
