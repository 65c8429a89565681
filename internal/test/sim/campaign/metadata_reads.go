package campaign

import (
	"math/rand/v2"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// One read in headsOneIn requests only the record's metadata, as EXISTS, TTL and STRLEN do.
const headsOneIn = 4

// drawReadCommand chooses the command for a read.
func drawReadCommand(rng *rand.Rand) *command.Command {
	switch rng.IntN(3 * headsOneIn) {
	case 0, 1, 2:
		return oracle.Head
	case 3:
		return command.GetRange // of the whole value
	}
	return command.Get
}

// resolveHeadReply turns a metadata reply (length, expiry, checksum) into the matching value, so that the
// oracle can check it like a GET. The value is one that a client wrote, or the result of APPEND or INCRBY,
// which is usually still on some disk.
func (cw *clientWorkload) resolveHeadReply(c *oracle.Call, h *oracle.HeadReply) {
	k := &cw.p.Keys[c.Key]
	c.N = h.Expiry
	fits := func(value []byte) bool {
		return len(value) == int(h.Length) && kv.Checksum(kv.Live, h.Expiry, value) == h.Checksum
	}
	if h.Value != nil {
		c.Code, c.Value = command.Bulk, string(h.Value)
		cw.cover(stateHead)
		return
	}
	for i := len(cw.calls.history.Calls) - 1; i >= 0; i-- {
		if w := cw.calls.history.Calls[i]; w.Key == c.Key && fits(w.In.Value) {
			c.Code, c.Value = command.Bulk, string(w.In.Value)
			cw.cover(stateHead)
			return
		}
	}
	switch value := cw.model.findValue(k, h.Head); {
	case fits(value):
		c.Code, c.Value = command.Bulk, string(value)
		cw.cover(stateHead)
	case h.Kind != kv.Live || k.Class == expiring: // keys with a TTL are never appended to
		cw.failf("NOGHOST", string(k.Name), "%d bytes of kind %d, which no client wrote: %s", h.Length, h.Kind, c)
	}
}
