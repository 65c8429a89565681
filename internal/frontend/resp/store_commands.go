package resp

import (
	"fmt"
	"math/bits"
	"strconv"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// dsHandler implements DS, the store's own administrative commands.
type dsHandler struct {
	host RouterHost
}

func (h *dsHandler) servers(c *call) { c.submit(step.OpServers, nil) }

func (h *dsHandler) why(c *call) { c.submit(step.OpWhy, c.argv[2]) }

func (h *dsHandler) converged(c *call) {
	c.submit(step.OpConverged, nil)
}

func (h *dsHandler) keys(c *call) { c.startMultiRound(newListing(listVisible, c.client.limits)) }

// renderStatus returns the render function of a command whose response is an encoded T.
func renderStatus[T any](decode func([]byte) (T, error), appendT func(b []byte, v *T, resp3 bool) []byte) renderFunc {
	return func(_ *handlers, b []byte, res response) []byte {
		if res.failed() {
			return res.appendFailure(b)
		}
		v, err := decode(res.body)
		if err != nil {
			return appendError(b, "ERR "+err.Error())
		}
		return appendT(b, &v, res.slot.resp3)
	}
}

func appendServers(b []byte, list *[]status.ServerStatus, r3 bool) []byte {
	b = appendArray(b, len(*list))
	for _, st := range *list {
		b = appendMap(b, 13, r3)
		b = appendInt(appendBulkString(b, "number"), int64(st.Number))
		b = appendBulkString(appendBulkString(b, "state"), st.State.String())
		b = appendInt(appendBulkString(b, "owed"), int64(st.Owed))
		b = appendKnown(appendBulkString(b, "keys"), int64(st.Keys), st.State != status.Away, r3)
		b = appendBulkString(b, "store-id")
		if st.Store.IsZero() {
			b = appendNull(b, r3)
		} else {
			b = appendBulkString(b, st.Store.String())
		}
		b = appendKnown(appendBulkString(b, "since"), st.Since, st.Since != 0, r3)
		b = appendBool(appendBulkString(b, "slow"), st.Slow)
		b = appendBool(appendBulkString(b, "full"), st.Room != wire.RoomAvailable)
		b = appendKnown(appendBulkString(b, "memory"), int64(st.Memory/10), st.State != status.Away, r3)
		b = appendKnown(appendBulkString(b, "disk"), int64(st.Disk/10), st.State != status.Away, r3)
		b = appendArray(appendBulkString(b, "stop-after"), bits.OnesCount64(st.StopAfter))
		for left := st.StopAfter; left != 0; left &= left - 1 {
			b = appendInt(b, int64(bits.TrailingZeros64(left)))
		}
		b = appendKnownText(appendBulkString(b, "zone"), st.Zone, r3)
		b = appendBool(appendBulkString(b, "spare"), st.Spare)
	}
	return b
}

func appendWhy(b []byte, w *status.Why, r3 bool) []byte {
	b = appendMap(b, 3, r3)
	b = appendInt(appendBulkString(b, "home"), int64(w.Home))
	b = appendArray(appendBulkString(b, "copies"), len(w.Copies))
	for i := range w.Copies {
		b = appendCopy(b, &w.Copies[i], r3)
	}
	return appendBool(appendBulkString(b, "buffered"), w.Buffered)
}

func appendCopy(b []byte, c *status.CopyStatus, r3 bool) []byte {
	b = appendMap(b, 7, r3)
	b = appendInt(appendBulkString(b, "server"), int64(c.Server))
	b = appendBulkString(appendBulkString(b, "state"), c.State.String())
	version, kind, checksum := "", "", ""
	if c.Known {
		kind = c.Head.Kind.String()
	}
	if c.Known && c.Head.Kind != kv.None {
		version, checksum = c.Head.Version.String(), fmt.Sprintf("%016x", c.Head.Checksum)
	}
	b = appendKnownText(appendBulkString(b, "version"), version, r3)
	b = appendKnownText(appendBulkString(b, "kind"), kind, r3)
	b = appendKnownText(appendBulkString(b, "checksum"), checksum, r3)
	b = appendBool(appendBulkString(b, "owed"), c.Owed)
	return appendKnownText(appendBulkString(b, "zone"), c.Zone, r3)
}

func appendConvergence(b []byte, c *status.Convergence, r3 bool) []byte {
	b = appendMap(b, 5, r3)
	b = appendBool(appendBulkString(b, "converged"), c.Converged)
	b = appendInt(appendBulkString(b, "owed"), int64(c.Owed))
	b = appendInt(appendBulkString(b, "dirty"), int64(c.Dirty))
	b = appendInt(appendBulkString(b, "buffered"), int64(c.Buffered))
	return appendKnown(appendBulkString(b, "proved-at"), c.ProvedAt, c.ProvedAt != 0, r3)
}

// appendKnown writes a number, or null if it is not known.
func appendKnown(b []byte, n int64, known, r3 bool) []byte {
	if !known {
		return appendNull(b, r3)
	}
	return appendInt(b, n)
}

// appendKnownText writes a text, or null if it is empty.
func appendKnownText(b []byte, text string, r3 bool) []byte {
	if text == "" {
		return appendNull(b, r3)
	}
	return appendBulkString(b, text)
}

func (h *dsHandler) routers(c *call) {
	list := h.host.Routers()
	b := appendArray(c.buffer(), len(list))
	for number, r := range list {
		b = appendMap(b, 5, c.client.Resp3)
		b = appendInt(appendBulkString(b, "number"), int64(number))
		b = appendBulkString(appendBulkString(b, "state"), r.State)
		b = appendInt(appendBulkString(b, "lacks"), r.Lacks)
		b = appendInt(appendBulkString(b, "syncs"), r.Syncs)
		b = appendInt(appendBulkString(b, "reaches"), r.Reaches)
	}
	c.reply(b)
}

func (h *dsHandler) lead(c *call) {
	n, err := strconv.ParseUint(string(c.argv[2]), 10, 8)
	if err != nil || int(n) >= max(1, len(h.host.Routers())) {
		c.fail("ERR that is no router's number: DS ROUTERS lists them")
		return
	}
	if why := h.host.Lead(int(n)); why != "" {
		c.fail("ERR " + why)
		return
	}
	c.ok()
}
