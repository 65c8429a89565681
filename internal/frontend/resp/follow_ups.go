package resp

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// followUps is the multiRoundCommand of an EXEC with commands that need requests of their own, such as WAIT.
// If the atomic step succeeds, they run after it, one at a time.
type followUps struct {
	nested nestedCall
	seq    uint64          // of the EXEC
	left   []queuedCommand // once the step has succeeded, the first is the one that runs
	result response        // of the step; its Reply is nil until then
}

func newFollowUps(h *handlers, c *call) *followUps {
	sl := *c.replies.at(c.requests.seq)
	return &followUps{nested: nestedCall{handlers: h, client: *c.client}, seq: c.requests.seq, left: sl.queued, result: response{slot: &sl}}
}

func (f *followUps) runnable() bool { return f.nested.runnable() }

func (f *followUps) bufferedBytes() int { return len(f.result.body) }

func (f *followUps) sendRequests(w *requestWriter) {
	w.batch = append(w.batch, f.nested.takeRequests()...)
}

func (f *followUps) handleResponse(r *step.Reply, _ int, body []byte) (complete bool) {
	if f.result.Reply == nil {
		f.result.Reply, f.result.body = new(*r), bytes.Clone(body)
		return r.Code != command.Array || f.advance()
	}
	if f.nested.complete(r, body); f.nested.pending() {
		return false
	}
	f.left[0].reply = f.nested.call.nestedReply
	return f.advance()
}

// advance runs commands until one awaits a response, and reports whether all have their replies.
func (f *followUps) advance() (complete bool) {
	for ; len(f.left) > 0; f.left = f.left[1:] {
		if it := &f.left[0]; it.followsStep() {
			f.nested.client.DB = it.db
			if f.nested.start(it.cmd, it.argv, f.seq, nil); f.nested.pending() {
				return false
			}
			it.reply = f.nested.call.nestedReply
		}
	}
	return true
}

func (f *followUps) render(b []byte, _ bool) []byte {
	h := &f.nested.handlers.transaction
	h.stats.countLookups(f.result.Reply)
	return h.renderExec(b, f.result)
}
