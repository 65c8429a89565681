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

func (s *Session) doServers(c *commandSpec, _ [][]byte) { s.one(c, joinServers, step.OpServers, nil) }

func (s *Session) doWhy(c *commandSpec, argv [][]byte) { s.one(c, joinWhy, step.OpWhy, argv[2]) }

func (s *Session) doConverged(c *commandSpec, _ [][]byte) {
	s.one(c, joinConverged, step.OpConverged, nil)
}

func (s *Session) doVisible(c *commandSpec, _ [][]byte) { s.start(c, &listing{kind: listVisible}) }

// renderStatus answers DS SERVERS, DS WHY, DS CONVERGED and WAIT from what the core tells.
func (s *Session) renderStatus(b []byte, sl *slot, body []byte) []byte {
	var err error
	from := len(b)
	switch sl.join {
	case joinServers:
		var list []status.ServerStatus
		if list, err = status.DecodeServers(body); err == nil {
			return appendServers(b, list, sl.resp3)
		}
	case joinWhy:
		var w status.Why
		if w, err = status.DecodeWhy(body); err == nil {
			return appendWhy(b, &w, sl.resp3)
		}
	case joinResize:
		var r status.Resizing
		if r, err = status.DecodeResizing(body); err == nil {
			return appendResizing(b, &r, sl.resp3)
		}
	case joinScrub:
		var progress status.Scrub
		if progress, err = status.DecodeScrub(body); err == nil {
			return appendScrub(b, &progress, sl.resp3)
		}
	default:
		var c status.Convergence
		if c, err = status.DecodeConvergence(body); err == nil && sl.join == joinWait {
			return renderWait(b, sl, s.durable(), &c)
		} else if err == nil {
			return appendConvergence(b, &c, sl.resp3)
		}
	}
	return appendError(b[:from], "ERR "+err.Error())
}

func appendServers(b []byte, list []status.ServerStatus, r3 bool) []byte {
	b = appendArray(b, len(list))
	for i := range list {
		st := &list[i]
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

func (s *Session) doRouters(_ *commandSpec, _ [][]byte) {
	list := s.host.Routers()
	b := appendArray(s.replyBuffer(), len(list))
	for number, r := range list {
		b = appendMap(b, 5, s.state.Resp3)
		b = appendInt(appendBulkString(b, "number"), int64(number))
		b = appendBulkString(appendBulkString(b, "state"), r.State)
		b = appendInt(appendBulkString(b, "lacks"), r.Lacks)
		b = appendInt(appendBulkString(b, "syncs"), r.Syncs)
		b = appendInt(appendBulkString(b, "reaches"), r.Reaches)
	}
	s.answer(b)
}

func (s *Session) doLead(_ *commandSpec, argv [][]byte) {
	n, err := strconv.ParseUint(string(argv[2]), 10, 8)
	if err != nil || int(n) >= max(1, len(s.host.Routers())) {
		s.fail("ERR that is no router's number: DS ROUTERS lists them")
		return
	}
	if why := s.host.Lead(int(n)); why != "" {
		s.fail("ERR " + why)
		return
	}
	s.ok()
}
