package resp

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// keyCount is the multiRoundCommand of DBSIZE. Usually the servers count all partitions at one point in the order of
// writes, which delays no writer. Otherwise the parts of the count could lie on both sides of a transaction. Then the
// command runs again as an atomic step, which locks the database.
type keyCount struct {
	handlers *handlers
	cmd      *commandSpec
	locks    bool // the request is the atomic step
	sent     bool
	result   step.Reply
}

// These are encoded partition sets: see wire.AppendPartitions.
var allPartitions, noPartitions = bytes.Repeat([]byte{0xff}, kv.Partitions/8), make([]byte, kv.Partitions/8)

func (c *keyCount) runnable() bool { return !c.sent }

func (c *keyCount) bufferedBytes() int { return 0 }

func (c *keyCount) sendRequests(w *requestWriter) {
	switch {
	case c.sent:
	case c.locks:
		statement := newBuiltinStatement(c.handlers, w.client, c.cmd, [][]byte{[]byte(c.cmd.name)}, w.client.DB)
		w.add(0, step.OpMultiKey, nil).Statements = []step.Statement{*statement}
	default:
		in := w.add(0, step.OpCount, nil)
		in.Value = allPartitions
		if w.client.hidesIndexes() {
			in.N = step.CountOmitsIndexes
		}
	}
	c.sent = true
}

func (c *keyCount) handleResponse(r *step.Reply, _ int, body []byte) bool {
	c.result = *r
	if r.Code != step.ReplyCount {
		return true
	}
	if isOfOneMoment := r.Misses == 0 && bytes.Equal(body, noPartitions); !isOfOneMoment {
		c.locks, c.sent = true, false
		return false
	}
	c.result.Code = command.Int
	return true
}

func (c *keyCount) render(b []byte, resp3 bool) []byte {
	return response{Reply: &c.result, slot: &slot{resp3: resp3}}.appendAsReply(b)
}
