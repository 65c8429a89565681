package respserver

import (
	"time"

	"github.com/distributedstorage/ds/internal/transport/spool"
)

// spoolUser is the part of spool.Owner that a connection's replies and input share.
type spoolUser struct{ conn *Conn }

func (u spoolUser) OnChange()  { u.conn.socket.Wake() }
func (u spoolUser) OnEvicted() { u.conn.close(reasonSpoolEvicted) }

// unreadReplies is the spool.Owner of a connection's output.
type unreadReplies struct{ spoolUser }

// IsDue spools the replies of a slow client once their memory is wanted, by others or by its own further commands.
func (u unreadReplies) IsDue(waited time.Duration) bool {
	c, s := u.conn, u.conn.server
	backlog := c.out.Backlog()
	isSlow := backlog.Disk > 0 || waited >= spool.Delay && c.out.AwaitsPeer()
	blocksItself := c.overflows.Load() || backlog.Memory > s.cfg.MaxOutput/4
	blocksOthers := s.replies.overHalf() || s.replies.isHalfLent() || s.cfg.Engine.AwaitsMemory()
	return isSlow && (blocksItself || blocksOthers)
}

// outputMemory returns the bytes of the outbox that are not in the spool.
func (c *Conn) outputMemory() int {
	spooled := c.out.Backlog().Disk
	return max(0, c.out.Pending()-spooled)
}

// unreadMessageBytes returns the output that counts against MaxPubSubBytes: all but spooled replies.
func (c *Conn) unreadMessageBytes() int {
	return max(c.outputMemory(), c.out.Pending()-c.unwrittenReplyBytes())
}

// unwrittenReplyBytes returns the bytes of output up to the last complete reply that the socket has not taken.
func (c *Conn) unwrittenReplyBytes() int {
	return min(c.out.Pending(), int(max(0, c.repliesEnd.Load()-c.out.Written())))
}

// keepsReplyMemory reports whether the spool can't free the memory of the connection's output.
func (c *Conn) keepsReplyMemory() bool {
	backlog := c.out.Backlog()
	return backlog.Refused || backlog.Pinned > exemptBytes
}
