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

func (s *Session) doRandomKey(c *commandSpec, _ [][]byte) {
	f := &random{scan: scan{count: randomCount, width: 1}}
	f.from = kv.HashKey(s.state.DB, strconv.AppendInt(nil, s.host.Micros(), 10))
	f.draw = uint64(f.from)
	s.start(c, f)
}

func (c *random) reply(s *Session, r *step.Reply, part int, body []byte) bool {
	if !c.scan.reply(s, r, part, body) {
		return false
	}
	if c.found >= c.count || c.fault != fault.OK || c.again {
		return true
	}
	c.from, c.width, c.ready, c.again = 0, 1, true, true
	return false
}

func (c *random) render(_ *Session, b []byte, sl *slot, _ *step.Reply, _ []byte) []byte {
	switch {
	case c.fault != fault.OK:
		return appendFault(b, c.fault)
	case c.n == 0:
		return appendNull(b, sl.resp3)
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
