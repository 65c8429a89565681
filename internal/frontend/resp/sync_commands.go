package resp

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// SyncHost sends the dumps of SYNC.
type SyncHost interface {
	// StartSync starts to send a dump, and does not block. The host then closes the connection, or passes an
	// error to Session.Complete. It returns false if it cannot start.
	StartSync(r SyncRequest) bool
}

// SyncRequest is a client's request for a dump on its connection.
type SyncRequest struct {
	Conn    step.ConnID
	Tag     uint64
	EndMark bool // the client accepts a dump that ends with a mark, instead of starting with its length
}

const errReplica = "ERR replicas are not supported: the store has its own replication; redis-cli --rdb and dsctl backup export its data"

// syncHandler implements the part of Redis' replication protocol that redis-cli --rdb uses. Version 5 and
// --cluster backup send only SYNC. Later versions first send REPLCONF capa eof, and from 6.2 also rdb-only.
type syncHandler struct {
	host    SyncHost
	endMark bool
	// isReplica is set by a replica's handshake. A replica ignores errors in it and falls back to SYNC. It
	// would then serve the dump as if that were current, and request another one every second.
	isReplica bool
}

func (h *syncHandler) replConf(c *call) {
	if len(c.argv)%2 == 0 {
		c.fail(command.ErrSyntax)
		return
	}
	for i := 1; i < len(c.argv); i += 2 {
		option := spec.Clip(c.argv[i], maxEchoedBytes)
		switch strings.ToLower(option) {
		case "capa":
			h.endMark = h.endMark || command.EqualFold(c.argv[i+1], "eof")
		case "rdb-only":
		case "listening-port", "ip-address":
			h.isReplica = true
			c.fail(errReplica)
			return
		default:
			c.fail("ERR Unrecognized REPLCONF option: " + option)
			return
		}
	}
	c.ok()
}

func (h *syncHandler) sync(c *call) {
	if h.isReplica {
		c.fail(errReplica)
		return
	}
	if c.client.Subscriptions != (Subscriptions{}) { // a message would land inside the dump
		c.fail("ERR SYNC needs a connection without subscriptions, tracking and MONITOR")
		return
	}
	started := h.host.StartSync(SyncRequest{Conn: c.client.id, Tag: c.replies.tail << partBits, EndMark: h.endMark})
	if !started {
		c.fail("ERR the router can't send a dump now")
		return
	}
	c.reserveSlot()
}
