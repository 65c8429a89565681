package command

import (
	"math"

	"github.com/distributedstorage/ds/internal/command/spec"
	"github.com/distributedstorage/ds/internal/kv/tree"
)

// This file implements the commands that pass pending entries to another consumer.

var (
	_ = registerOnStream(Command{Name: "xclaim", MinArgsForValue: 6}, countingLookup(xclaim))
	_ = registerOnStream(Command{Name: "xautoclaim", MinArgsForValue: 6, Differs: "returns fewer entries than COUNT once they exceed 16 MiB."},
		countingLookup(xautoclaim))
)

// streamClaim is one run of XCLAIM or XAUTOCLAIM.
type streamClaim struct {
	consumer      []byte
	now, minIdle  int64
	deliveredAt   int64
	deliveries    int64 // RETRYCOUNT, or negative
	force, justID bool
	lastID        streamID

	claimed Reply
}

// newStreamClaim parses the arguments that both commands begin with: key, group, consumer and idle time.
func newStreamClaim(name string, args [][]byte, e *Env) (c streamClaim, failure string) {
	c = streamClaim{consumer: args[2], now: e.wallMillis(), deliveredAt: e.wallMillis(), deliveries: -1, claimed: Reply{Kind: Array}}
	var ok bool
	if c.minIdle, ok = ParseInt(args[3]); !ok {
		return c, "ERR Invalid min-idle-time argument for " + name
	} else if len(c.consumer) > maxGroupName {
		return c, errGroupName
	}
	return c, ""
}

func (c *streamClaim) isIdle(s stream, p pendingEntry) bool {
	return c.minIdle <= 0 || c.now-p.deliveredAt >= c.minIdle || s.isReleased(p)
}

// take gives a pending entry to the consumer, and adds it to the reply.
func (c *streamClaim) take(g *consumerGroup, p pendingEntry, entry tree.Item) {
	if c.justID {
		c.claimed.Add(p.id.reply())
	} else {
		addEntry(&c.claimed, entry)
		p.deliveries = saturatingAdd(p.deliveries, 1)
	}
	if p.consumer, p.deliveredAt = c.consumer, c.deliveredAt; c.deliveries >= 0 {
		p.deliveries = c.deliveries
	}
	g.writePending(p)
}

// parseOptions parses the options of XCLAIM.
func (c *streamClaim) parseOptions(args [][]byte) string {
	for ; len(args) > 0; args = args[1:] {
		option, ok := "", true
		switch more := len(args) > 1; {
		case EqualFold(args[0], "force"):
			c.force = true
			continue
		case EqualFold(args[0], "justid"):
			c.justID = true
			continue
		case EqualFold(args[0], "idle") && more:
			c.deliveredAt, ok = ParseInt(args[1])
			option, c.deliveredAt = "IDLE", c.now-c.deliveredAt
		case EqualFold(args[0], "time") && more:
			option = "TIME"
			c.deliveredAt, ok = ParseInt(args[1])
		case EqualFold(args[0], "retrycount") && more:
			option = "RETRYCOUNT"
			c.deliveries, ok = ParseInt(args[1])
		case EqualFold(args[0], "lastid") && more:
			if c.lastID, ok = parseStreamID(args[1], 0); !ok {
				return errStreamID
			}
		default:
			return "ERR Unrecognized XCLAIM option '" + spec.Clip(args[0], maxQuotedName) + "'"
		}
		if args = args[1:]; !ok {
			return "ERR Invalid " + option + " option argument for XCLAIM"
		}
	}
	if c.deliveredAt < 0 || c.deliveredAt > c.now {
		c.deliveredAt = c.now
	}
	return ""
}

func xclaim(r *Record, args [][]byte, e *Env) Reply {
	g, failure := r.openGroup(args, e)
	if failure != "" {
		return ErrorReply(failure)
	}
	c, failure := newStreamClaim("XCLAIM", args, e)
	ids, _ := parseStreamIDs(args[4:])
	if failure == "" {
		failure = c.parseOptions(args[4+len(ids):])
	}
	if failure != "" {
		return ErrorReply(failure)
	}
	if g.s.MarkDraining(); g.delivered.before(c.lastID) {
		g.skipTo(c.lastID)
		g.write()
	}
	for _, id := range ids {
		p, pending := g.findPending(id)
		switch entry, exists := g.s.findEntry(id); {
		case !exists:
			g.removePending(id)
		case pending && c.isIdle(g.s, p):
			c.take(&g, p, entry)
		case !pending && c.force:
			c.take(&g, pendingEntry{id: id, deliveries: 1}, entry)
		}
		if e.tooLong(len(c.claimed.Bytes)) {
			return ErrorReply(ErrReplyTooLarge)
		}
	}
	if c.claimed.N > 0 && (c.force || c.deliveredAt < c.now) {
		r.Regrouped = true
	}
	r.saveStreamState(g.s, g.touchConsumer(c.consumer, c.now, c.claimed.N > 0))
	return c.claimed
}

// scansPerClaim is the number of pending entries that XAUTOCLAIM examines for each one that it may claim.
const scansPerClaim = 10

// parseAutoOptions parses the options of XAUTOCLAIM.
func (c *streamClaim) parseAutoOptions(args [][]byte) (count int64, failure string) {
	count = 100
	for ok := false; len(args) > 0; args = args[1:] {
		switch {
		case EqualFold(args[0], "count") && len(args) > 1:
			if count, ok = ParseInt(args[1]); !ok || count < 1 || count > math.MaxInt64/streamIDSize {
				return 0, "ERR COUNT must be > 0"
			}
			args = args[1:]
		case EqualFold(args[0], "justid"):
			c.justID = true
		default:
			return 0, ErrSyntax
		}
	}
	return count, ""
}

func xautoclaim(r *Record, args [][]byte, e *Env) Reply {
	var start streamID
	var count int64
	var g consumerGroup
	c, failure := newStreamClaim("XAUTOCLAIM", args, e)
	if failure == "" {
		start, failure = parseFirstID(args[4])
	}
	if failure == "" {
		count, failure = c.parseAutoOptions(args[5:])
	}
	if failure == "" {
		g, failure = r.openGroup(args, e)
	}
	if failure != "" {
		return ErrorReply(failure)
	}
	g.s.MarkDraining()
	cursor, deleted := c.scan(&g, start, count)
	r.saveStreamState(g.s, g.touchConsumer(c.consumer, c.now, c.claimed.N > 0))
	return AggregateReply(Array, cursor.reply(), c.claimed, deleted)
}

// scan claims up to count idle entries from start on. It removes those that the stream no longer has, and
// returns their IDs. cursor is the next pending ID, or 0-0.
func (c *streamClaim) scan(g *consumerGroup, start streamID, count int64) (cursor streamID, deleted Reply) {
	deleted.Kind = Array
	rank, end := g.s.idRanks(stateTree, g.pendingPrefix(), start, maxStreamID)
	for scans := count * scansPerClaim; rank < end; scans-- {
		it, ok := g.s.At(stateTree, rank)
		p := decodePending(idOfKey(it.Key), it.Value)
		entry, exists := g.s.findEntry(p.id)
		full := c.claimed.N+deleted.N > 0 && len(c.claimed.Bytes)+len(deleted.Bytes)+len(entry.Value) > maxReadBytes
		switch {
		case !ok || full || scans == 0 || c.claimed.N+deleted.N == count:
			return p.id, deleted
		case !exists:
			g.removePending(p.id)
			deleted.Add(p.id.reply())
			end--
			continue
		case c.isIdle(g.s, p):
			c.take(g, p, entry)
		}
		rank++
	}
	return streamID{}, deleted
}
