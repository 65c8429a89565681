package resp

import (
	"bytes"
	"math/bits"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// keyCount is the multiRoundCommand of DBSIZE. It accepts only a count of all partitions at one point in the order of
// writes, because separate parts could lie on both sides of a transaction.
//
// Most reasons for a partial count pass: a server rebuilds its schedules of expiries, connects or is late. So the
// command repeats the whole count. Only if that makes no progress, as under many pending writes, does it run as an
// atomic step, which locks the database.
type keyCount struct {
	handlers *handlers
	cmd      *commandSpec

	next step.Op // of the next or current request
	sent bool

	firstLeft   kv.Partition // of those that the latest count has left
	mostCounted int          // partitions, in any count
	setbacks    int          // counts since mostCounted has risen

	result step.Reply
}

// maxCountSetbacks is the number of counts without progress after which DBSIZE locks the database. A late server is
// avoided by then: see step.Config.SlowMisses.
const maxCountSetbacks = 3

// These are encoded partition sets: see wire.AppendPartitions.
var allPartitions, noPartitions = bytes.Repeat([]byte{0xff}, kv.Partitions/8), make([]byte, kv.Partitions/8)

func (c *keyCount) runnable() bool { return !c.sent }

func (c *keyCount) bufferedBytes() int { return 0 }

func (c *keyCount) sendRequests(w *requestWriter) {
	if c.sent {
		return
	}
	c.sent = true
	switch c.next {
	case step.OpCount:
		in := w.add(0, step.OpCount, nil)
		in.Value = allPartitions
		if w.client.hidesIndexes() {
			in.N = step.CountOmitsIndexes
		}
	case step.OpListRange: // unlike a count, it waits for servers that are expected, and fails in an outage
		w.listRange(&command.KeyRange{From: c.firstLeft.First(), Width: 1, Keys: 1})
	default:
		statement := newBuiltinStatement(c.handlers, w.client, c.cmd, [][]byte{[]byte(c.cmd.name)}, w.client.DB)
		w.add(0, step.OpMultiKey, nil).Statements = []step.Statement{*statement}
	}
}

func (c *keyCount) handleResponse(r *step.Reply, _ int, body []byte) bool {
	isWholeCount := r.Code == step.ReplyCount && r.Misses == 0 && bytes.Equal(body, noPartitions)
	switch {
	case isWholeCount:
		c.result = step.Reply{Code: command.Int, N: r.N}
		return true
	case r.Code == step.ReplyCount:
		c.handlePartialCount(body)
	case r.Code == step.ReplyList:
		c.next = step.OpCount
	default: // a failure, or the reply of the atomic step
		c.result = *r
		return true
	}
	c.sent = false
	return false
}

// handlePartialCount chooses the request that follows a count which has left a set of partitions, or was late.
func (c *keyCount) handlePartialCount(left []byte) {
	counted := kv.Partitions
	for _, set := range left {
		counted -= bits.OnesCount8(set)
	}
	c.setbacks++
	if counted > c.mostCounted {
		c.mostCounted, c.setbacks = counted, 0
	}
	switch {
	case c.setbacks == maxCountSetbacks:
		c.next = step.OpMultiKey
	case counted < kv.Partitions:
		c.next, c.firstLeft = step.OpListRange, wire.NextCommonPartition(left, allPartitions, 0)
	}
}

func (c *keyCount) render(b []byte, resp3 bool) []byte {
	return response{Reply: &c.result, slot: &slot{resp3: resp3}}.appendAsReply(b)
}
